/** Describes what the steps of a plan do not show: converted files, inherited values, and names that mislead. */
import { listFirst } from '../base/list-first.ts'
import type { Inherited } from '../layout/inherited.ts'
import type { Spec, Topology } from '../spec/spec.ts'
import { type Change, startedBy } from './plan.ts'

/** Number of entities that one note names. */
const maxNames = 4

/** Returns one sentence for each remark, with the entities to which it applies. */
export function planNotes(
  { entities }: Topology,
  changes: readonly Change[],
  inherited: readonly Inherited[],
  spec: Pick<Spec, 'entities'>
): string[] {
  const started = startedBy(changes)
  const renewable = inherited.filter(({ hasOnlyMoreMemory }) => !hasOnlyMoreMemory)
  return grouped([
    ...entities.flatMap(({ name, written = {} }) => {
      const converted = [
        ...(written.files ?? []).map(({ path }) => path),
        ...(written.run === undefined ? [] : ['run'])
      ]
      if (converted.length === 0 || !started.has(name)) return []
      return [{ name, text: `converted to Unix text (LF, no byte-order mark): ${converted.join(', ')}` }]
    }),
    ...spec.entities.flatMap(({ name, driver, memoryMiB, container }) => {
      if (container?.boot !== 'init' || !started.has(name)) return []
      return [
        { name, text: `boots the init of its image in a virtual machine (${driver}, ${memoryMiB} MiB)` }
      ]
    }),
    ...renewable.map(({ entity: { name }, words }) => ({
      name,
      text: `kept from an earlier release: ${words.join(', ')}; \`violin up --update\` renews these, which can restart the machine`
    }))
  ])
}

/** Warns of machines whose names no program looks up: inet_aton(3) accepts a single number as an address. */
export function nameWarnings({ entities }: Topology): string[] {
  const text =
    'programs such as ping take a name that is a number for an IPv4 address; begin the name with a letter'
  return grouped(entities.flatMap(({ name }) => (/^(?:\d+|0x[\da-f]+)$/.test(name) ? [{ name, text }] : [])))
}

function grouped(notes: readonly { readonly name: string; readonly text: string }[]): string[] {
  return Array.from(
    Map.groupBy(notes, ({ text }) => text),
    ([text, group]) => {
      const names = group.map(({ name }) => name)
      return `${listFirst(names, maxNames)}: ${text}`
    }
  )
}
