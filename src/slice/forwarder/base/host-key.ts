/** Hosts in datagrams: 8 bytes each. */
import type { HostKey } from '#core/base/ids.ts'

export const hostKeyBytes = 8

export function writeKey(view: DataView, at: number, key: HostKey): void {
  view.setUint32(at, Number.parseInt(key.slice(0, 8), 16))
  view.setUint32(at + 4, Number.parseInt(key.slice(8), 16))
}

/** Reads the host's key at `at`. */
export function readKey(view: DataView, at: number): HostKey {
  const half = (offset: number): string => view.getUint32(offset).toString(16).padStart(8, '0')
  return (half(at) + half(at + 4)) as HostKey
}

export function encodeKeys(keys: readonly HostKey[]): Uint8Array {
  const body = new Uint8Array(keys.length * hostKeyBytes)
  const view = new DataView(body.buffer)
  for (const [index, key] of keys.entries()) writeKey(view, index * hostKeyBytes, key)
  return body
}

/** Returns at most `max` keys, and ignores the rest. */
export function decodeKeys(body: Uint8Array, max: number): HostKey[] {
  const view = new DataView(body.buffer, body.byteOffset, body.length)
  const count = Math.min(Math.floor(body.length / hostKeyBytes), max)
  return Array.from({ length: count }, (_, index) => readKey(view, index * hostKeyBytes))
}
