/** The messages about shortcuts (shortcuts.ts), and their encoding: a kind, fields of fixed length, and perhaps MACs. */
import type { HostKey, Mac } from '../base/ids.ts'
import { Reader, Writer } from '../election/bytes.ts'
import type { Tag } from '../election/types.ts'

/** Maximum number of MACs in a message, which every path carries. A host with more ports on a vLAN gets no shortcuts. */
export const maxShortcutPorts = 180

/** An edge sends frames to these MACs. */
export interface Want {
  readonly kind: 'want'
  readonly macs: readonly Mac[]
}

/** The vSwitch confirms that a host owns these MACs, and no others. */
export interface Grant {
  readonly kind: 'grant'
  readonly host: HostKey
  /** Round trip between the vSwitch and that host, in whole ms. */
  readonly rttMs: number
  readonly macs: readonly Mac[]
}

/** An edge accepts frames of another edge under a tag. */
export interface Hello {
  readonly kind: 'hello'
  readonly tag: Tag
  /** The sender's time, and the latest that it has received; 0: none. Whole ms, modulo 2³². */
  readonly stamp: number
  readonly echo: number
  /** Digest of the sender's open ports, and of the MACs that were granted for the receiver. */
  readonly digest: number
}

export type ShortcutMessage = Want | Grant | Hello

const kinds = ['want', 'grant', 'hello'] as const

export function encodeShortcutMessage(message: ShortcutMessage): Uint8Array {
  const out = new Writer()
  out.u8(kinds.indexOf(message.kind))
  if (message.kind === 'hello') {
    out.u16(message.tag)
    for (const number of [message.stamp, message.echo, message.digest]) out.u32(number)
    return out.done()
  }
  if (message.kind === 'grant') {
    out.host(message.host)
    out.u16(Math.min(message.rttMs, 0xffff))
  }
  out.u8(message.macs.length)
  for (const mac of message.macs) out.mac(mac)
  return out.done()
}

/** Returns null for bytes that {@link encodeShortcutMessage} cannot produce. */
export function decodeShortcutMessage(bytes: Uint8Array): ShortcutMessage | null {
  const input = new Reader(bytes)
  const kind = kinds[input.u8()]
  const macs = (): Mac[] => input.many(input.u8(), () => input.mac())
  const message: ShortcutMessage =
    kind === 'hello'
      ? { kind, tag: input.u16() as Tag, stamp: input.u32(), echo: input.u32(), digest: input.u32() }
      : kind === 'grant'
        ? { kind, host: input.host(), rttMs: input.u16(), macs: macs() }
        : { kind: 'want', macs: macs() }
  const isValid = message.kind === 'hello' ? message.tag !== 0 : message.macs.length <= maxShortcutPorts
  return kind !== undefined && isValid && input.ended ? message : null
}
