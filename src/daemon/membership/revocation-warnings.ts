/** Describes what the revocation of a host ends, and what it cannot achieve, before the admin confirms it. */
import type { Chain } from '#core/admission/chain.ts'
import type { PublicKey } from '#core/base/ids.ts'
import { devicesOnlyAt } from '#core/networks/devices.ts'
import { maxHandoverHosts } from '#core/records/format/handover-body.ts'
import { hostsOfOwner } from '#core/records/owners.ts'
import type { RecordDraft } from '#core/records/record.ts'
import type { RecordSet } from '#core/records/set.ts'
import { viewRecords } from '#core/records/view.ts'
import { hostIdOf } from '#core/admission/host-id.ts'
import { listFirst } from '#core/base/list-first.ts'
import type { Host } from '../peers/host.ts'
import type { Peers } from '../peers/peers.ts'
import type { Records } from '../records/records.ts'

interface Parts {
  readonly host: Host
  readonly records: Records
  readonly peers: Pick<Peers, 'nameOf'>
}

/** Hosts that a warning names. */
const maxNamed = 10

interface Target {
  readonly key: PublicKey
  readonly chain: Chain | null
  readonly name: string
}

/** `next`: this host's records with the `drafts`. */
export function revocationWarnings(
  parts: Parts,
  next: RecordSet,
  target: Target,
  drafts: readonly RecordDraft[]
): readonly string[] {
  const { records } = parts
  return [
    outdatedRecords(parts, target),
    keptRevocations(parts, target, drafts),
    endedViolins(records, next, target),
    removedDevices(records, target),
    noHandover(target, drafts)
  ].filter((warning) => warning !== null)
}

function outdatedRecords({ host, records }: Parts, { name }: Target): string | null {
  if (!records.set.isRevoked(host.chain)) return null
  return `this host is revoked and lacks recent records: VIOLINs of ${name} and hosts that joined meanwhile may end, and its own revocations count again`
}

function keptRevocations(
  { peers }: Parts,
  { key, name }: Target,
  drafts: readonly RecordDraft[]
): string | null {
  const kept = drafts.flatMap((draft) =>
    draft.kind === 'revocation' && draft.body.key !== key ? [draft.body.key] : []
  )
  if (kept.length === 0) return null
  const names = kept.map((one) => peers.nameOf(hostIdOf(one)))
  return `${name} revoked ${listFirst(names, maxNamed)}; that stays in force, unless you add --undo`
}

function endedViolins({ view, now }: Records, next: RecordSet, { name }: Target): string | null {
  const { violins } = viewRecords(next, now)
  const ended = [...view.violins.values()]
    .filter(
      ({ id, spec, owner }) =>
        spec !== null && !violins.has(id) && hostsOfOwner(next.tree('hosts'), owner).length === 0
    )
    .map((violin) => violin.name)
  if (ended.length === 0) return null
  return `this ends ${ended.join(', ')} of ${name}; to keep ${ended.length === 1 ? 'it' : 'them'}, first run \`violin restore FILE\` with its recovery file`
}

function removedDevices({ view }: Records, { key, name }: Target): string | null {
  const lost = [...view.violins.values()].flatMap((violin) =>
    devicesOnlyAt(violin.spec, hostIdOf(key)).map((device) => `${violin.name}/${device.name}`)
  )
  if (lost.length === 0) return null
  return `this removes the devices whose only portal is ${name}: ${listFirst(lost, maxNamed)}; to keep one, first run \`violin network device set\` with --portal`
}

function noHandover({ key, chain, name }: Target, drafts: readonly RecordDraft[]): string | null {
  if (chain?.role !== 'admin' || drafts.some(({ kind, body }) => kind === 'handover' && body.key === key))
    return null
  if (drafts.some((draft) => draft.kind === 'revocation' && draft.body.andBelow)) return null
  return `the key of ${name} can still admit hosts: it admitted over ${maxHandoverHosts}, or this membership expires; if it was stolen, add --and-below`
}
