/** Deletes entities, vLANs and vNICs from the text of a topology, with the settings that depend on them. */
import { isMap, isScalar, isSeq } from 'yaml'
import { ViolinError } from '#core/base/errors.ts'
import { isAddress } from '#core/ip/address.ts'
import type { Topology } from '#core/spec/spec.ts'
import type { FileAccess } from '../files.ts'
import type { Path } from '../yaml/source.ts'
import { definitionOf, referencesTo, shapeOf } from './references.ts'
import {
  checkWires,
  countOf,
  explained,
  listOf,
  mentionsOf,
  pathOfMistake,
  type Revision,
  topologyOf,
  wiresOf,
  withOwnEntry
} from './revision.ts'
import { documentOf, rangeOf, replaced, without } from './splice.ts'

/** Settings that can need a part without naming it, as `dhcp: true` needs a router. The parser finds them. */
const dependent =
  /^(rendezvous|lans \* (gateway|dhcp|dns|ra)|jetways \*( ports \d+)?|(hosts|routers) \* (nat|ports|anycast|assigns( \d+)?|rules \d+))(?= |$)/

/** Deletes parts, each given by its name or as `ENTITY:NIC`. Throws ViolinError `usage`. */
export function withoutParts(original: string, access: FileAccess, parts: readonly string[]): Revision {
  return explained(`${parts[0]} was not deleted`, () => {
    const before = topologyOf(original, access)
    const removal = new Removal(original, before)
    for (const part of parts) removal.removePart(part)
    const after = removal.settle(access)
    const { text, gone, settings } = removal
    const isGone = (name: string, nic = '', lan = ''): boolean =>
      [name, `${name}:${nic}`, lan].some((one) => gone.has(one))
    checkWires(
      wiresOf(before).filter((wire) => !isGone(...wire)),
      after
    )
    const addresses = [
      ...before.lans
        .filter(({ name }) => gone.has(name))
        .flatMap(({ subnet, ipv6 }) => [subnet ?? [], ipv6 ?? []].flat()),
      ...before.entities
        .flatMap(({ name, nics }) => nics.filter((nic) => isGone(name, nic.name, nic.lan)))
        .flatMap(({ ip = '', ipv6 = '' }) => [ip, ipv6].filter((one) => isAddress(one)))
    ]
    const named = [...gone].filter((one) => !one.includes(':') || parts.includes(one))
    const also = settings.size === 0 ? '' : ` Also removed: ${[...settings].join(', ')}.`
    return {
      text,
      note: `Deleted ${listOf(named)}.${also}${mentionsOf(text, access, [...gone, ...addresses])}`
    }
  })
}

class Removal {
  text: string
  /** Names of entities and vLANs, and vNICs as `ENTITY:NIC`. */
  readonly gone: Set<string> = new Set()
  /** Descriptions of the dependent settings that were removed. */
  readonly settings: Set<string> = new Set()
  readonly #before: Topology

  constructor(text: string, before: Topology) {
    this.text = text
    this.#before = before
  }

  removePart(part: string): void {
    if (this.gone.has(part)) return
    const [name = '', nic] = part.split(':')
    if (nic === undefined) this.#removeEntry(name)
    else this.#unplug(name, nic)
    this.#removeReferences(part)
    for (const entity of this.#before.entities)
      for (const one of entity.nics)
        if (one.lan === part) this.#removeReferences(`${entity.name}:${one.name}`)
  }

  /** Removes dependent settings until the text is valid, and returns its topology. */
  settle(access: FileAccess): Topology {
    for (;;) {
      const { text } = this
      try {
        return topologyOf(text, access)
      } catch (error: unknown) {
        const path = error instanceof ViolinError ? pathOfMistake(text, error) : []
        const [shape] = dependent.exec(shapeOf(path)) ?? []
        if (shape !== undefined) this.#removeSetting(path.slice(0, shape.split(' ').length))
        if (this.text === text) throw error
      }
    }
  }

  #removeEntry(name: string): void {
    const counted = countOf(this.text, name)
    if (counted?.copies.at(-1) === name && counted.copies.length > 2)
      this.text = replaced(this.text, counted.range, String(counted.copies.length - 1))
    else {
      const text = withOwnEntry(this.text, name)
      this.text = without(text, definitionOf(text, name) ?? [])
    }
  }

  #unplug(name: string, nic: string): void {
    const nics = this.#before.entities.find((one) => one.name === name)?.nics ?? []
    const index = nics.findIndex((one) => one.name === nic)
    if (index === -1) throw new ViolinError('usage', 'the text has no such vNIC', 'select a link of the map')
    // The end of a cable is a reference, and goes with its cable.
    if (definitionOf(this.text, nics[index]?.lan ?? '')?.[0] === 'links') return
    const text = withOwnEntry(this.text, name)
    this.text = withoutNic(text, definitionOf(text, name) ?? [], index)
  }

  #removeReferences(part: string): void {
    this.gone.add(part)
    // One removal can take other references with it, so each begins with a new search.
    for (let text = ''; text !== this.text && this.text.includes(part);) {
      text = this.text
      const [last] = referencesTo(text, part)
      if (last !== undefined) this.#removeSetting(last.owner)
    }
  }

  #removeSetting(path: Path): void {
    const [section, name, key, index = 0] = path
    if (key === 'lan' || key === 'nics') this.text = withoutNic(this.text, path.slice(0, 2), Number(index))
    else if (path.length === 2 && section !== 'checks') this.removePart(String(name))
    else {
      this.text = without(this.text, path)
      this.settings.add(describe(path))
    }
  }
}

function describe([section, name, key, index]: Path): string {
  if (name === undefined) return `\`${section}:\``
  if (key === undefined) return `the check "${name}"`
  return `${index === undefined ? '' : 'an entry in '}\`${key}:\` of ${name}`
}

/** Removes a vNIC. The later ones get their names written out, because scripts and configurations use these. */
function withoutNic(original: string, entity: Path, index: number): string {
  const list = documentOf(original).getIn([...entity, 'nics'], true)
  if (!isSeq(list))
    return ['ip', 'ipv6', 'link', 'lan'].reduce((text, key) => without(text, [...entity, key]), original)
  const named = list.items.reduceRight(
    (text: string, nic, at) => (at > index ? withNicName(text, nic, `eth${at}`) : text),
    original
  )
  return without(named, [...entity, 'nics', index])
}

function withNicName(text: string, nic: unknown, name: string): string {
  if (isScalar(nic)) {
    const range = rangeOf(text, nic)
    return replaced(text, range, `{ name: ${name}, lan: ${text.slice(...range)} }`)
  }
  if (!isMap(nic) || nic.has('name')) return text
  const [start] = rangeOf(text, nic.items[0])
  const separator = nic.flow === true ? ', ' : '\n'.padEnd(start - text.lastIndexOf('\n', start))
  return replaced(text, [start, start], `name: ${name}${separator}`)
}
