/** Encodes and decodes the recovery file (docs/reference/recovery-file.md). */
import { createCipheriv, createDecipheriv, randomBytes, scryptSync } from 'node:crypto'
import { gunzipSync, gzipSync } from 'node:zlib'
import { maxRecoveryBytes } from '#api/methods.ts'
import { recovery } from '#api/requests.ts'
import type { Recovery } from '#api/recovery.ts'
import { ViolinError } from '#core/base/errors.ts'
import { decodeText } from '#core/base/text-file.ts'
import { crypto } from '../local/crypto.ts'
import { encodeJson, parseJsonBytes } from '../local/wire.ts'

const format = 1
const encryptions = { none: 0, passphrase: 1 } as const
const saltBytes = 16
const nonceBytes = 12
const tagBytes = 16
const checksumBytes = 32
/** Needs 64 MiB, which small hosts have. The format fixes the cost, so a file cannot demand more. */
const scryptCost = { N: 2 ** 16, r: 8, p: 2, maxmem: 128 * 2 ** 20 }

/** The body of a file with a correct checksum. */
export interface Envelope {
  readonly isEncrypted: boolean
  readonly payload: Buffer
}

/** Returns the text of a recovery file. Throws ViolinError `too-large`. */
export function encodeRecoveryFile(content: Recovery, passphrase: string | null): string {
  const json = encodeJson(content)
  if (json.length > maxRecoveryBytes)
    throw new ViolinError(
      'too-large',
      `the data of this host exceeds the ${maxRecoveryBytes / 2 ** 20} MiB of a recovery file`,
      'delete VIOLINs that you do not need (violin list)'
    )
  const packed = gzipSync(json)
  const body = Buffer.concat(
    passphrase === null
      ? [Uint8Array.of(encryptions.none), packed]
      : [Uint8Array.of(encryptions.passphrase), encrypt(packed, passphrase)]
  )
  const base64 = Buffer.concat([body, crypto.sha256(body)]).toString('base64')
  return `VIOLIN recovery file, format ${format}\n${base64.replaceAll(/.{1,76}/g, '$&\n')}`
}

/** Checks the format and the checksum of a file; `path` names it in errors. Throws ViolinError `refused`. */
export function decodeEnvelope(bytes: Uint8Array, path: string): Envelope {
  const text = textOf(bytes, path).trimStart()
  const [title, number] = /^VIOLIN\srecovery\sfile,\sformat\s(\d{1,6})(?=\s|$)/.exec(text) ?? []
  if (title === undefined)
    throw new ViolinError(
      'refused',
      `${path} is not a recovery file`,
      'choose a file that `violin backup` wrote'
    )
  if (Number(number) !== format)
    throw new ViolinError(
      'refused',
      `${path} has format ${number}, and this release reads format ${format}`,
      'upgrade violin on this host'
    )
  // The decoder of base64 skips white space, which editors and mail programs change.
  const all = Buffer.from(text.slice(title.length), 'base64')
  const body = all.subarray(0, -checksumBytes)
  if (!all.subarray(-checksumBytes).equals(crypto.sha256(body)))
    throw damagedFile(path, 'its checksum is wrong')
  if (body[0] !== encryptions.none && body[0] !== encryptions.passphrase)
    throw damagedFile(path, 'its encryption is unknown')
  return { isEncrypted: body[0] === encryptions.passphrase, payload: body.subarray(1) }
}

/** Returns the content of a file. Throws ViolinError `refused` for a wrong passphrase or invalid content. */
export function decodeRecovery(
  { isEncrypted, payload }: Envelope,
  passphrase: string,
  path: string
): Recovery {
  const packed = isEncrypted ? decrypt(payload, passphrase, path) : payload
  try {
    return recovery.parse(parseJsonBytes(gunzipSync(packed, { maxOutputLength: maxRecoveryBytes })))
  } catch {
    throw damagedFile(path, 'its content is not valid')
  }
}

export function damagedFile(path: string, reason: string): ViolinError {
  return new ViolinError('refused', `${path} is damaged: ${reason}`, 'use another copy of the file')
}

function textOf(bytes: Uint8Array, path: string): string {
  try {
    return decodeText(bytes, path)
  } catch {
    // The title or the checksum then shows whether this is a damaged recovery file.
    return Buffer.from(bytes).toString('latin1')
  }
}

function keyOf(passphrase: string, salt: Uint8Array): Buffer {
  return scryptSync(passphrase.normalize('NFKC'), salt, 32, scryptCost)
}

function encrypt(plain: Uint8Array, passphrase: string): Buffer {
  const salt = randomBytes(saltBytes)
  const nonce = randomBytes(nonceBytes)
  const cipher = createCipheriv('aes-256-gcm', keyOf(passphrase, salt), nonce)
  return Buffer.concat([salt, nonce, cipher.update(plain), cipher.final(), cipher.getAuthTag()])
}

function decrypt(payload: Buffer, passphrase: string, path: string): Buffer {
  const start = saltBytes + nonceBytes
  if (payload.length < start + tagBytes) throw damagedFile(path, 'it is too short')
  const key = keyOf(passphrase, payload.subarray(0, saltBytes))
  const decipher = createDecipheriv('aes-256-gcm', key, payload.subarray(saltBytes, start))
  decipher.setAuthTag(payload.subarray(-tagBytes))
  try {
    return Buffer.concat([decipher.update(payload.subarray(start, -tagBytes)), decipher.final()])
  } catch {
    throw new ViolinError(
      'refused',
      `the passphrase of ${path} is wrong`,
      'use the passphrase that `violin backup` was given'
    )
  }
}
