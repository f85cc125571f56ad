/** Gives devices access to their guest's memory: checks the guest's addresses and translates them. */
import { type CopyList, mapShared, type SharedMemory, unmapShared } from '#syscalls/shared-memory.ts'
import { VhostProtocolError } from './fault.ts'
import type { MemoryRegion } from './protocol.ts'

interface MappedRegion extends MemoryRegion {
  readonly mapping: SharedMemory
}

export class GuestMemory {
  readonly #regions: MappedRegion[] = []

  /** Maps each region from its file in `descriptors`, which the caller closes. Throws SyscallError. */
  constructor(descriptors: readonly number[], regions: readonly MemoryRegion[]) {
    try {
      for (const [i, region] of regions.entries()) {
        const mapping = mapShared(descriptors[i] as number, region.offset, region.size)
        this.#regions.push({ ...region, mapping })
      }
    } catch (error: unknown) {
      this.close()
      throw error
    }
    // Most buffers are in the largest region.
    this.#regions.sort((a, b) => b.size - a.size)
  }

  /**
   * Translates a physical address of the guest. Throws {@link VhostProtocolError} unless `length` bytes there are in
   * one region.
   */
  physical(address: number, length: number): number {
    for (const { guest, size, mapping } of this.#regions)
      if (address >= guest && address + length <= guest + size) return mapping.address + (address - guest)
    throw new VhostProtocolError('address out of range')
  }

  /** Translates an address of the front end's process in the same way. */
  user(address: number, length: number): number {
    for (const { user, size, mapping } of this.#regions)
      if (address >= user && address + length <= user + size) return mapping.address + (address - user)
    throw new VhostProtocolError('address out of range')
  }

  close(): void {
    for (const { mapping } of this.#regions.splice(0)) unmapShared(mapping)
  }
}

/** Executes reads. Throws {@link VhostProtocolError} if the guest has truncated its memory. */
export function readAll(copies: CopyList): void {
  if (!copies.read()) throw new VhostProtocolError('the memory was truncated')
}

/** Executes writes. Throws {@link VhostProtocolError} if the guest has truncated its memory. */
export function writeAll(copies: CopyList): void {
  if (!copies.write()) throw new VhostProtocolError('the memory was truncated')
}
