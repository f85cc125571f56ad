/** Reads the steps of a scenario that inject faults. All functions throw ViolinError `topology-invalid`. */
import { errorData } from '#core/base/errors.ts'
import { closestMatch } from '#core/base/suggest.ts'
import { allOthers, expandGroups } from '#core/faults/groups.ts'
import {
  definitionOf,
  type Fault,
  type FaultKind,
  faultKinds,
  type FaultOption,
  parseFault
} from '#core/faults/kinds.ts'
import type { Topology } from '#core/spec/spec.ts'
import { assertMachineAllows, type MachineFault } from '#core/faults/machine-faults.ts'
import type { Path, Source } from '../yaml/source.ts'

export interface NameScope {
  readonly source: Source
  readonly topology: Topology
}

export function isFaultKind(word: string): word is FaultKind {
  return Object.hasOwn(faultKinds, word)
}

function keyOf(option: FaultOption): string {
  return option.replace(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`)
}

/** Returns the keys that a step with this fault allows. */
export function faultKeys(kind: FaultKind): string[] {
  return optionsOf(kind).map(keyOf)
}

function optionsOf(kind: FaultKind): FaultOption[] {
  const { argument, options } = definitionOf(kind)
  return argument === undefined ? [...options] : [argument, ...options]
}

export function readFault(
  scope: NameScope,
  kind: FaultKind,
  step: Readonly<Record<string, unknown>>,
  path: Path
): Fault {
  const { source } = scope
  const { groups: count, argument } = definitionOf(kind)
  const place = [...path, kind]
  const lists = count === 1 || !Array.isArray(step[kind]) ? [step[kind]] : (step[kind] as unknown[])
  const groups = lists.map((group) => [group].flat().map(String))
  if (groups.length !== count || groups.some((names) => names.length === 0))
    throw source.errorAt(place, `\`${kind}:\` needs two groups`, 'write them as [[a, b], [c, d]]')
  const [machines = []] = groups.map((names, index) =>
    count === 1
      ? readNames(scope, names, place)
      : readNames(scope, names, [...place, index], scope.topology.lans)
  )
  if (argument !== undefined && step[argument] === undefined)
    throw source.errorAt(path, `\`${kind}:\` needs \`${argument}:\``, `add \`${argument}:\``)
  const written = Object.fromEntries(optionsOf(kind).map((option) => [option, step[keyOf(option)]]))
  const fault = parseFault(kind, groups, written, (option, read) =>
    located(source, [...path, keyOf(option)], read)
  )
  if ('action' in fault) checkMachines(scope, machines, fault, place)
  return fault
}

/** Returns the single machines for some names, and those of these vLANs. */
export function readNames(
  scope: NameScope,
  names: readonly string[],
  path: Path,
  lans: Topology['lans'] = []
): string[] {
  const { source, topology } = scope
  const known = [...topology.entities, ...lans].map(({ name }) => name)
  const [all = []] = expandGroups(topology, [names])
  const name = all.find((one) => !known.includes(one))
  if (name === undefined) return all
  const suggestion = closestMatch(name, [...known, allOthers])
  throw source.errorAt(
    path,
    `${topology.name} has no machine ${lans.length === 0 ? name : `or vLAN ${JSON.stringify(name)}`}`,
    suggestion === null
      ? `use a ${lans.length === 0 ? 'machine' : 'name'} of the topology`
      : `did you mean ${suggestion}?`
  )
}

/** Refuses a fault before the run, which would otherwise fail at that step. */
export function checkMachines(
  { source, topology }: NameScope,
  machines: readonly string[],
  fault: MachineFault,
  path: Path
): void {
  for (const entity of topology.entities.filter(({ name }) => machines.includes(name)))
    located(source, path, () => assertMachineAllows(entity, fault))
}

function located<Value>(source: Source, path: Path, read: () => Value): Value {
  try {
    return read()
  } catch (error: unknown) {
    const { message, remedy } = errorData(error)
    throw source.errorAt(path, message, remedy)
  }
}
