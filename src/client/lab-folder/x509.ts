/** Creates X.509 certificates (RFC 5280). Node only reads them, and `openssl` before 3.4 sets their validity in whole days. */
import {
  createHash,
  generateKeyPairSync,
  type KeyObject,
  randomBytes,
  sign,
  X509Certificate
} from 'node:crypto'
import { isIPv4 } from 'node:net'
import { parseIpv6 } from '#core/ip/ipv6.ts'
import type { CertificateRequest } from '#importer/foreign.ts'

export interface KeyedCertificate {
  readonly cert: X509Certificate
  readonly key: KeyObject
}

const tags = {
  boolean: 0x01,
  integer: 0x02,
  bits: 0x03,
  octets: 0x04,
  null: 0x05,
  oid: 0x06,
  utf8: 0x0c,
  printable: 0x13,
  utcTime: 0x17,
  generalizedTime: 0x18,
  sequence: 0x30,
  set: 0x31,
  keyId: 0x80,
  dnsName: 0x82,
  ipAddress: 0x87,
  version: 0xa0,
  extensions: 0xa3
} as const

/** Object identifiers, as DER encodes them. */
const oids = {
  commonName: '550403',
  country: '550406',
  organization: '55040a',
  subjectKeyId: '551d0e',
  keyUsage: '551d0f',
  altNames: '551d11',
  basicConstraints: '551d13',
  authorityKeyId: '551d23',
  extendedKeyUsage: '551d25',
  serverAuth: '2b06010505070301',
  clientAuth: '2b06010505070302',
  rsaSha256: '2a864886f70d01010b',
  ecdsaSha256: '2a8648ce3d040302'
} as const

/** Bit strings of `keyUsage`: digital signatures, with certificate signatures or with key encipherment. */
const keyUsages = { authority: Buffer.of(2, 0x84), node: Buffer.of(5, 0xa0) } as const

/** Returns a new RSA key with its certificate. Without an issuer, it is that of an authority. */
export function createCertificate(
  request: CertificateRequest,
  issuer: KeyedCertificate | null,
  nowMs: number
): KeyedCertificate {
  const { publicKey, privateKey } = generateKeyPairSync('rsa', { modulusLength: request.keyBits })
  const signer = issuer?.key ?? privateKey
  const algorithm = algorithmOf(signer)
  const subject = nameOf(request.commonName)
  const body = der(
    'sequence',
    der('version', der('integer', Buffer.of(2))),
    der('integer', Buffer.of(1), randomBytes(15)),
    algorithm,
    issuer === null ? subject : subjectOf(issuer.cert),
    der('sequence', timeOf(nowMs), timeOf(nowMs + request.validSeconds * 1_000)),
    subject,
    publicKey.export({ type: 'spki', format: 'der' }),
    der('extensions', der('sequence', ...extensionsOf(request, publicKey, issuer)))
  )
  const signature = der('bits', Buffer.of(0), sign('sha256', body, signer))
  return { cert: new X509Certificate(der('sequence', body, algorithm, signature)), key: privateKey }
}

function algorithmOf({ asymmetricKeyType }: KeyObject): Buffer {
  if (asymmetricKeyType === 'rsa') return der('sequence', oid('rsaSha256'), der('null'))
  if (asymmetricKeyType === 'ec') return der('sequence', oid('ecdsaSha256'))
  throw new Error('the authority needs a key for RSA or ECDSA')
}

function extensionsOf(
  { hosts }: CertificateRequest,
  publicKey: KeyObject,
  issuer: KeyedCertificate | null
): Buffer[] {
  const yes = der('boolean', Buffer.of(0xff))
  const extension = (name: keyof typeof oids, value: Buffer, ...critical: Buffer[]): Buffer =>
    der('sequence', oid(name), ...critical, der('octets', value))
  const ownId = createHash('sha1')
    .update(publicKey.export({ type: 'pkcs1', format: 'der' }))
    .digest()
  const issuerId = issuer === null ? undefined : keyIdOf(issuer.cert)
  return [
    extension('subjectKeyId', der('octets', ownId)),
    ...(issuerId === undefined ? [] : [extension('authorityKeyId', der('sequence', der('keyId', issuerId)))]),
    extension('keyUsage', der('bits', keyUsages[issuer === null ? 'authority' : 'node']), yes),
    extension('extendedKeyUsage', der('sequence', oid('clientAuth'), oid('serverAuth'))),
    issuer === null
      ? extension('basicConstraints', der('sequence', yes), yes)
      : extension('altNames', der('sequence', ...hosts.map(altNameOf)))
  ]
}

function altNameOf(host: string): Buffer {
  if (isIPv4(host)) return der('ipAddress', Buffer.from(host.split('.').map(Number)))
  const ipv6 = parseIpv6(host)?.toString(16).padStart(32, '0')
  return ipv6 === undefined ? der('dnsName', Buffer.from(host)) : der('ipAddress', Buffer.from(ipv6, 'hex'))
}

function nameOf(commonName: string): Buffer {
  const part = (name: keyof typeof oids, tag: keyof typeof tags, text: string): Buffer =>
    der('set', der('sequence', oid(name), der(tag, Buffer.from(text))))
  return der(
    'sequence',
    part('country', 'printable', 'US'),
    part('organization', 'utf8', 'containerlab'),
    part('commonName', 'utf8', commonName)
  )
}

function timeOf(ms: number): Buffer {
  const text = new Date(ms).toISOString().replaceAll(/[-:T]|\.\d+/g, '')
  return text < '2050'
    ? der('utcTime', Buffer.from(text.slice(2)))
    : der('generalizedTime', Buffer.from(text))
}

/** Verifiers compare the bytes of names, so the text that Node returns is not enough. */
function subjectOf(cert: X509Certificate): Buffer {
  const [_serial, _algorithm, _issuer, _validity, subject] = fieldsOf(cert).filter(
    ({ tag }) => tag !== tags.version
  )
  return der('sequence', subject?.content ?? Buffer.of())
}

function keyIdOf(cert: X509Certificate): Buffer | undefined {
  const [list] = partsOf(fieldsOf(cert).find(({ tag }) => tag === tags.extensions))
  const extension = partsOf(list)
    .map(partsOf)
    .find(([id]) => id?.content.toString('hex') === oids.subjectKeyId)
  return partsOf(extension?.at(-1))[0]?.content
}

interface Value {
  readonly tag: number
  readonly content: Buffer
}

function fieldsOf({ raw }: X509Certificate): Value[] {
  const [whole] = partsOf({ content: raw })
  return partsOf(partsOf(whole)[0])
}

function partsOf(value: Pick<Value, 'content'> | undefined): Value[] {
  const parts: Value[] = []
  let rest = value?.content ?? Buffer.of()
  while (rest.length > 0) {
    const first = rest.readUInt8(1)
    const start = first < 0x80 ? 2 : 2 + first - 0x80
    const end = start + (first < 0x80 ? first : rest.readUIntBE(2, start - 2))
    parts.push({ tag: rest.readUInt8(0), content: rest.subarray(start, end) })
    rest = rest.subarray(end)
  }
  return parts
}

function oid(name: keyof typeof oids): Buffer {
  return der('oid', Buffer.from(oids[name], 'hex'))
}

function der(tag: keyof typeof tags, ...parts: readonly Buffer[]): Buffer {
  const content = Buffer.concat(parts)
  const digits: number[] = []
  for (let rest = content.length; rest > 0; rest >>= 8) digits.unshift(rest & 0xff)
  const length = content.length < 0x80 ? [content.length] : [0x80 + digits.length, ...digits]
  return Buffer.concat([Buffer.of(tags[tag], ...length), content])
}
