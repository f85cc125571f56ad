/** Formats the plan of an `apply`. */
import type { Plan, PlanStep } from '#api/results.ts'
import { assignAddresses } from '#core/layout/addresses.ts'
import { formatLinkSettings, joinLinkSettings } from '#core/spec/link.ts'
import type { Topology } from '#core/spec/spec.ts'
import { line, paragraph, styled, type Styled } from '#terminal/print.ts'
import { table } from '#terminal/table.ts'

/** Returns the changes of an apply as a table, followed by old and new values; unchanged objects are only counted. */
export function formatPlan(plan: Plan, stream: NodeJS.WriteStream = process.stdout): Styled {
  const changes = plan.steps.filter(({ kind }) => kind !== 'keep')
  const unchanged = plan.steps.length - changes.length
  const notes = (plan.notes ?? []).map((text) => paragraph(text, stream))
  if (changes.length === 0) return styled(line(plan.name, ': nothing to change'), ...notes)
  // A new VIOLIN on a single host has no placement to explain.
  const isPlain = isNew(plan) && new Set(changes.flatMap(({ hosts }) => hosts)).size <= 1
  const columns = ['', 'what', 'name', 'hosts', ...(isPlain ? [] : ['why'])]
  const rows = changes.map((step) =>
    [step.kind, nounOf(step), step.name, step.hosts.join(', ') || null, step.why].slice(0, columns.length)
  )
  const values = changes.flatMap(({ values = [] }) => values)
  return styled(
    table(columns, rows, stream),
    ...values.map(({ of, from, to }) => paragraph(`${of}: ${from ?? '-'} → ${to ?? '-'}`, stream)),
    ...(unchanged === 0 ? [] : [line(`${unchanged} unchanged`)]),
    ...notes,
    ...(plan.placement === undefined || isPlain ? [] : [line(describeQuality(plan.placement))])
  )
}

function nounOf({ what, isDoor }: PlanStep): string {
  if (what !== 'entity') return what
  return isDoor === true ? 'door' : 'machine'
}

/** Returns whether a plan creates its VIOLIN. */
export function isNew({ steps }: Plan): boolean {
  return steps.every(({ kind }) => kind === 'add')
}

/** Returns the vNICs of a new VIOLIN with the addresses that `apply` gives them, and its published ports. */
export function formatWiring(topology: Topology): Styled {
  const addresses = assignAddresses(topology, null)
  const rows = topology.entities.flatMap(({ name, nics }) =>
    nics.map((nic) => [
      `${name}:${nic.name}`,
      nic.lan,
      addresses.get(`${name}:${nic.name}`)?.join(' ') || null,
      joinLinkSettings(formatLinkSettings(nic.link ?? {})) || null
    ])
  )
  const ports = topology.entities.flatMap(({ name, jetway }) =>
    jetway?.ports === undefined
      ? []
      : [paragraph(`${name} publishes ${jetway.ports.join(', ')}`, process.stdout)]
  )
  return rows.length === 0
    ? styled()
    : styled(line(), table(['vnic', 'vlan', 'address', 'link'], rows), ...ports)
}

function describeQuality({ costMs, boundMs }: NonNullable<Plan['placement']>): string {
  const excessMs = Math.ceil(costMs - boundMs)
  return excessMs <= 0
    ? 'no better placement exists'
    : `another placement could save at most ${excessMs} ms of delay, over all vNICs`
}
