/** Remembers the hosts for whose moves the machines of a slice have packed their files. */
import type { HostId } from '#core/base/ids.ts'
import type { Slice } from '../../slices/slice.ts'

export interface PackedMove {
  readonly entity: string
  readonly to: HostId
}

export class PackedMoves {
  readonly #moves = new WeakMap<Slice, Set<PackedMove>>()

  add(slice: Slice, entity: string, to: HostId): void {
    for (const former of this.of(slice, entity)) if (former.to === to) this.forget(slice, former)
    this.#moves.set(slice, (this.#moves.get(slice) ?? new Set<PackedMove>()).add({ entity, to }))
  }

  of(slice: Slice, entity: string): PackedMove[] {
    return [...(this.#moves.get(slice) ?? [])].filter((move) => move.entity === entity)
  }

  /** Forgets one attempt. A later one to the same host stays. */
  forget(slice: Slice, move: PackedMove): void {
    this.#moves.get(slice)?.delete(move)
  }
}
