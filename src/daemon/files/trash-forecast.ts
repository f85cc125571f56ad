/** Asks the hosts of a VIOLIN which of its files their trash could not keep, before a change gives these up. */
import { join } from 'node:path'
import * as z from 'zod'
import { hex256, type HostId, type ViolinId } from '#core/base/ids.ts'
import { listFirst } from '#core/base/list-first.ts'
import { describeItem, evictionNotice, ownsViolin } from '#core/files/trash.ts'
import { exceedsBudget } from '#core/files/disk-shares.ts'
import { hasRoomForTrash, itemsToEvict, type SizedItem } from '#core/files/trash-eviction.ts'
import type { ViolinView } from '#core/records/view.ts'
import { namedHosts } from '#core/run/reconcile.ts'
import type { Spec } from '#core/spec/spec.ts'
import { answerTimeout } from '#mesh/limits/answer-timeout.ts'
import { measureGuestFiles } from '#process/trees/guest-files.ts'
import { jsonProtocol } from '../local/wire.ts'
import type { HostParts } from '../peers/host-parts.ts'
import { keptFilesFolder } from '../slices/kept-folder.ts'
import type { GivenUp, StoredFiles } from './given-up-files.ts'
import type { OwnerUsage } from './owner-usage.ts'
import type { Trash } from './trash.ts'

const askTimeoutMs = 5_000
const maxNamed = 3

const entryName = z.string().regex(/^[^./\0][^/\0]{0,254}$/)
const question = z.strictObject({
  violin: z.string().regex(hex256),
  files: z.array(z.strictObject({ kind: z.enum(['kept', 'shared', 'checkpoint']), entry: entryName }))
})
const answer = z.strictObject({ entries: z.array(entryName), isOverBudget: z.boolean() })
type Answer = z.infer<typeof answer>
const nothing: Answer = { entries: [], isOverBudget: false }
const protocol = jsonProtocol('trash-forecast', question, answer)

interface Forecast {
  /** The files that would be deleted at once. */
  readonly deleted: StoredFiles[]
  /** One for each of their hosts. */
  readonly warnings: string[]
}

type Entries = readonly Pick<StoredFiles, 'kind' | 'entry'>[]

interface Parts extends HostParts<'records' | 'mesh'> {
  readonly self: HostId
  readonly trash: Trash
  readonly usage: OwnerUsage
  readonly keptFolder: string
  readonly checkpointsFolder: string
  /** Returns the specification with the files of its entities. */
  readonly specOf: (violin: ViolinView) => Spec | null
  readonly nameOf: (host: HostId) => string
  readonly isConnected: (host: HostId) => boolean
}

export class TrashForecast {
  readonly #parts: Parts

  constructor(parts: Parts) {
    this.#parts = parts
    protocol.serve(parts.mesh, async ({ violin, files }, from) => {
      const id = violin as ViolinId
      return ownsViolin(parts.records.view, from, { id, keys: [], hosts: [] })
        ? this.#evicted(id, files)
        : nothing
    })
  }

  /** Omits the files of hosts that do not answer, or lack the protocol. */
  async of(violin: ViolinView, findGivenUp: (spec: Spec) => GivenUp): Promise<Forecast> {
    const { self, mesh, specOf, nameOf, isConnected } = this.#parts
    const forecast: Forecast = { deleted: [], warnings: [] }
    const spec = specOf(violin)
    if (spec === null) return forecast
    const givenUpOn = findGivenUp(spec)
    const ask = async (host: HostId): Promise<void> => {
      const givenUp = givenUpOn(host)
      if (givenUp.length === 0) return
      const files = givenUp.map(({ kind, entry }) => ({ kind, entry }))
      const { entries, isOverBudget } = await (host === self
        ? this.#evicted(violin.id, files)
        : protocol.ask(mesh, host, { violin: violin.id, files }, answerTimeout(askTimeoutMs)))
      const deleted = givenUp.filter(({ entry }) => entries.includes(entry))
      if (deleted.length === 0) return
      const what = listFirst(
        deleted.map(
          (one) => `${one.isFormerCopy ? 'the former copy of ' : ''}${describeItem({ ...one, violin })}`
        ),
        maxNamed
      )
      forecast.deleted.push(...deleted)
      const why = isOverBudget
        ? `the owner exceeds ownerDiskMiB on ${nameOf(host)}`
        : `the disk of ${nameOf(host)} is too full for the trash`
      forecast.warnings.push(`${what} ${evictionNotice}: ${why}`)
    }
    const hosts = [...new Set(namedHosts(spec))].filter((host) => host === self || isConnected(host))
    await Promise.allSettled(hosts.map(ask))
    return forecast
  }

  async #evicted(violin: ViolinId, files: Entries): Promise<Answer> {
    const { records, trash, usage, keptFolder, checkpointsFolder } = this.#parts
    const owner = records.view.violins.get(violin)?.ownerHost
    if (owner === undefined) return nothing
    usage.invalidate(violin)
    // The files already count for their owner, so their move to the trash changes no sum.
    const { items, disk } = await trash.onDisk()
    const isOverBudget = exceedsBudget(disk, owner)
    if (hasRoomForTrash(disk) && !isOverBudget) return nothing
    const added: (SizedItem & { readonly entry: string })[] = []
    for (const [entry, kind] of new Map(files.map((one) => [one.entry, one.kind]))) {
      const folder =
        kind === 'checkpoint' ? join(checkpointsFolder, violin) : keptFilesFolder(keptFolder, violin)
      const { bytes } = await measureGuestFiles(folder, entry).catch(() => ({ bytes: 0 }))
      if (bytes > 0) added.push({ entry, kind, owner, bytes, at: Date.now() })
    }
    const evicted = new Set(itemsToEvict([...items, ...added], disk))
    return { entries: added.filter((one) => evicted.has(one)).map(({ entry }) => entry), isOverBudget }
  }
}
