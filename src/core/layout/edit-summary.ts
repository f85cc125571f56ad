/** Says in one line what a new version of a VIOLIN changes. */
import { changedRules } from '../spec/path-rules.ts'
import { findByName } from '../base/find-by-name.ts'
import type { HostId } from '../base/ids.ts'
import { listFirst } from '../base/list-first.ts'
import { isDeepEqual } from '../spec/equality.ts'
import { formatLinkSettings, joinLinkSettings, type LinkSettings } from '../spec/link.ts'
import { type Spec, type SpecEntity, withoutLinkSettings } from '../spec/spec.ts'
import { withoutKeepers } from '../spec/spec.ts'

const maxListed = 3

/**
 * Returns a text such as `cuts r1:eth0, stops pc1`; empty: no entity, vLAN or checkpoint differs. `runnerOf` returns the
 * host that ran an entity before; null: none.
 */
export function summarizeEdit(
  before: Spec,
  after: Spec,
  runnerOf: (entity: SpecEntity) => HostId | null = ({ hosts }) => hosts[0] ?? null
): string {
  const saved = (spec: Spec): { name: string; id: string }[] =>
    (spec.checkpoints ?? []).map(({ name, id }) => ({ name: `the checkpoint ${name}`, id }))
  const { begun, ended } = changedRules(before.faults, after.faults)
  const edits = [
    ...editsOf(saved(before), saved(after), ({ name }) => [`replaces ${name}`]),
    ...editsOf(before.entities, after.entities, (former, entity) =>
      entityEdits(former, entity, runnerOf(former))
    ),
    ...editsOf(before.lans, after.lans, ({ name }) => [`changes ${name}`]),
    ...begun.map((fault) => `begins a ${fault}`),
    ...ended.map((fault) => `ends the ${fault}`)
  ]
  return listFirst(edits, maxListed)
}

function editsOf<Part extends { readonly name: string }>(
  before: readonly Part[],
  after: readonly Part[],
  describe: (before: Part, after: Part) => readonly string[]
): string[] {
  const remaining = new Map(before.map((part) => [part.name, part]))
  const edits = after.flatMap((part) => {
    const former = remaining.get(part.name)
    remaining.delete(part.name)
    if (former === undefined) return `adds ${part.name}`
    return isDeepEqual(former, part) ? [] : describe(former, part)
  })
  return [...edits, ...Array.from(remaining.keys(), (name) => `removes ${name}`)]
}

function entityEdits(before: SpecEntity, after: SpecEntity, runner: HostId | null): string[] {
  const { name } = after
  if (after.rollback !== undefined && before.rollback !== after.rollback) return [`rolls back ${name}`]
  if (before.stopped !== after.stopped) return [`${after.stopped === true ? 'stops' : 'starts'} ${name}`]
  if (before.generation !== after.generation) {
    if ((runner ?? before.hosts[0]) !== after.hosts[0]) return [`moves ${name}`]
    const hasFailed = runner === null && after.stopped !== true
    if (hasFailed && isDeepEqual(before.hosts, after.hosts)) return [`restarts ${name}`]
    const unplaced = { hosts: null, generation: null }
    if (isDeepEqual({ ...withoutKeepers(before), ...unplaced }, { ...withoutKeepers(after), ...unplaced }))
      return [`keeps ${name} on its host`]
  }
  const links = after.nics.flatMap(({ name: nic, link = {} }) => {
    const former = findByName(before.nics, nic)?.link ?? {}
    return isDeepEqual(former, link) ? [] : linkEdit(`${name}:${nic}`, former, link)
  })
  const [former, current] = [before, after].map((one) => ({
    ...withoutKeepers(one),
    nics: withoutLinkSettings(one.nics)
  }))
  return isDeepEqual(former, current) ? links : [`changes ${name}`, ...links]
}

function linkEdit(nic: string, before: LinkSettings, after: LinkSettings): string {
  if (before.down !== after.down) return `${after.down === true ? 'cuts' : 'restores'} ${nic}`
  const settings = joinLinkSettings(formatLinkSettings(after))
  return settings === '' ? `resets ${nic}` : `sets ${nic} (${settings})`
}
