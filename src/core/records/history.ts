/** Remembers how long records have changed, for their deltas. */
import { encodeCbor } from '../base/cbor.ts'
import type { PublicKey, ViolinId } from '../base/ids.ts'
import { createPatch, type Patch } from './format/patch.ts'
import { largeKinds, type SignedRecord } from './record.ts'

/** Shorter records are always sent whole. */
export const minDeltaBytes = 4_096
/** Former versions of a record from which a host can send a delta. */
export const maxDeltaSteps = 16
/** Bytes of the base's hash that a delta names. */
export const idBytes = 16

export interface Delta {
  readonly kind: (typeof largeKinds)[number]
  readonly author: PublicKey
  readonly violin: ViolinId
  /** The beginning of the base's hash, hex. */
  readonly base: string
  /** One for each version after the base. */
  readonly patches: readonly Patch[]
}

interface Step {
  readonly base: string
  readonly patch: Patch
  /** Length of the patch on the wire. */
  readonly bytes: number
}

/** The last step that led to each record. Sets in one process, as in the simulator, compute it only once. */
const lastSteps = new WeakMap<SignedRecord, Step>()

/** The patches that led to the records of a set. They are in memory only, and take at most half of a record's size. */
export class RecordHistory {
  readonly #steps = new WeakMap<SignedRecord, readonly Step[]>()

  noteReplaced(former: SignedRecord, record: SignedRecord): void {
    if (!mayHaveDelta(record)) return
    const base = former.hash.slice(0, 2 * idBytes)
    let step = lastSteps.get(record)
    if (step?.base !== base) {
      const patch = createPatch(former.bytes, record.bytes)
      lastSteps.set(record, (step = { base, patch, bytes: encodeCbor(patch).length }))
    }
    const steps = [...(this.#steps.get(former) ?? []), step].slice(-maxDeltaSteps)
    while (steps.reduce((sum, { bytes }) => sum + bytes, 0) > record.bytes.length / 2) steps.shift()
    this.#steps.set(record, steps)
  }

  /** Returns the delta from the latest former version whose id `isBase` accepts; null: there is none. */
  deltaOf(record: SignedRecord, isBase: (id: string) => boolean): Delta | null {
    const steps = this.#steps.get(record) ?? []
    const first = steps.findLastIndex(({ base }) => isBase(base))
    if (first < 0) return null
    return {
      kind: record.kind as Delta['kind'],
      author: record.author,
      violin: record.key as ViolinId,
      base: (steps[first] as Step).base,
      patches: steps.slice(first).map(({ patch }) => patch)
    }
  }
}

export function mayHaveDelta({ kind, bytes }: SignedRecord): boolean {
  return bytes.length >= minDeltaBytes && largeKinds.some((one) => one === kind)
}
