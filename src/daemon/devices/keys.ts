/** WireGuard keys. Records have them in hex, and WireGuard's tools in base64. */
import { createPrivateKey, createPublicKey, hkdfSync } from 'node:crypto'
import type { ViolinId } from '#core/base/ids.ts'

/** The DER encoding of an X25519 private key begins with these bytes (RFC 8410). */
const pkcs8Prefix = Buffer.from('302e020100300506032b656e04220420', 'hex')

export function base64Key(hex: string): string {
  return Buffer.from(hex, 'hex').toString('base64')
}

/** Derives the keys of a portal from the key of its host, so that configurations outlive a restore and a reopening. */
export function portalKeys(
  hostSeed: Uint8Array,
  violin: ViolinId
): { readonly privateKey: string; readonly publicKey: string } {
  const secret = Buffer.from(hkdfSync('sha256', hostSeed, '', `violin portal ${violin}`, 32))
  const key = createPrivateKey({ key: Buffer.concat([pkcs8Prefix, secret]), format: 'der', type: 'pkcs8' })
  const publicKey = createPublicKey(key).export({ format: 'der', type: 'spki' }).subarray(-32)
  return { privateKey: secret.toString('base64'), publicKey: publicKey.toString('base64') }
}
