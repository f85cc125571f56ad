/** Waits until the hosts that can take over machines have the files of the topology, because the owner may then go offline. */
import { setTimeout } from 'node:timers/promises'
import type { Progress } from '#api/results.ts'
import type { HostId } from '#core/base/ids.ts'
import type { ViolinView } from '#core/records/view.ts'
import { fileSetsOf } from '#core/spec/stored-files.ts'
import type { Images } from '../images/images.ts'
import type { Host } from '../peers/host.ts'
import type { Peers } from '../peers/peers.ts'

const pollMs = 250

interface Parts {
  readonly host: Host
  readonly images: Pick<Images, 'isOn'>
  readonly peers: Pick<Peers, 'isConnected' | 'nameOf'>
}

/** Reports a warning for each connected host that lacks the files at the deadline. */
export async function* untilFilesArrive(
  { host: { identity }, images, peers }: Parts,
  { spec, name }: ViolinView,
  deadline: AbortSignal
): AsyncGenerator<Progress, void, void> {
  const sets = [...fileSetsOf(spec)]
  const hasFiles = async (host: HostId): Promise<boolean> =>
    host === identity.id ||
    !peers.isConnected(host) ||
    (await Promise.all(sets.map((set) => images.isOn(host, set)))).every(Boolean)
  let hosts = [
    ...new Set(spec?.entities.flatMap((entity) => (entity.fileSets === undefined ? [] : entity.hosts)))
  ]
  for (let round = 0; ; round++) {
    const answers = await Promise.all(hosts.map(hasFiles))
    hosts = hosts.filter((_, index) => answers[index] !== true)
    if (hosts.length === 0) return
    const names = hosts.map((host) => peers.nameOf(host)).join(', ')
    if (deadline.aborted)
      return yield {
        kind: 'warning',
        text: `${names} cannot take over yet, without the files of ${name}; see \`violin image list\` there`
      }
    if (round === 1) yield { kind: 'step', text: `copying the files to ${names}, which can take over` }
    await setTimeout(pollMs)
  }
}
