/** The address at which students reach a class. It is stored, so that the server and the links use the same one. */
import { lookup } from 'node:dns/promises'
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { reasonOf, ViolinError } from '#core/base/errors.ts'
import { reportLine } from '#terminal/print.ts'
import { writeUserFile } from '#client/base/user-file.ts'

export const defaultClassPort = 4787
const wildcards: readonly string[] = ['0.0.0.0', '::', '::ffff:0:0', '::ffff:0.0.0.0']

export interface Address {
  /** A name or an IP address, without brackets. */
  readonly host: string
  readonly port: number
}

/** Parses `HOST` or `HOST:PORT`; the port is null if the text has none. Throws ViolinError `usage`. */
export function parseHostAndPort(text: string): { readonly host: string; readonly port: number | null } {
  const bare = text.replace(/^https:\/\/(.*?)\/?$/i, '$1')
  const bracketed = /^[\da-f.]*(:[\da-f.]*){2,}$/i.test(bare) ? `[${bare}]` : bare
  const [, name = '', port] = /^(\[[\da-f:.]+\]|[\p{L}\d.-]+)(?::(\d{1,5}))?$/iu.exec(bracketed) ?? []
  // Browsers normalise the host in the same way.
  const host = URL.parse(`https://${name}`)?.hostname.replace(/^\[(.*)\]$/, '$1')
  if (host === undefined || Number(port ?? 0) > 65_535)
    throw new ViolinError(
      'usage',
      `${JSON.stringify(text)} is not a name or address with an optional port`,
      'write it as lab.example.edu, 203.0.113.5:8443 or [2001:db8::5]:8443'
    )
  return { host, port: port === undefined ? null : Number(port) }
}

/** Parses the address of the links. Throws ViolinError `usage`. */
export function parseAddress(text: string): Address {
  const { host, port } = parseHostAndPort(text)
  if (!wildcards.includes(host)) return { host, port: port ?? defaultClassPort }
  throw new ViolinError(
    'usage',
    `a link cannot lead to ${host}`,
    `name an address of this host, and add --listen ${host} to listen on all of them`
  )
}

export const addressFlag: {
  readonly address: {
    readonly kind: 'parsed'
    readonly parse: typeof parseAddress
    readonly optional: true
    readonly placeholder: string
    readonly brief: string
  }
} = {
  address: {
    kind: 'parsed',
    parse: parseAddress,
    optional: true,
    placeholder: 'HOST[:PORT]',
    brief: `Where students reach this host (port ${defaultClassPort}; default: as named last)`
  }
}

export function formatAddress({ host, port }: Address): string {
  return `${host.includes(':') ? `[${host}]` : host}:${port}`
}

export function urlOf(address: Address, token: string): string {
  return `https://${formatAddress(address)}/#${token}`
}

/** Returns the named address, or else the stored one. Throws ViolinError `usage` if there is neither. */
export async function chooseAddress(classFolder: string, named: Address | undefined): Promise<Address> {
  const address = named ?? (await storedAddress(classFolder))
  if (address !== null) return address
  throw new ViolinError(
    'usage',
    'this class has no address yet',
    'name the one at which students reach this host: --address lab.example.edu'
  )
}

export async function storeAddress(classFolder: string, address: Address): Promise<void> {
  const former = await storedAddress(classFolder).catch(() => null)
  if (former !== null && formatAddress(former) === formatAddress(address)) return
  await writeUserFile(join(classFolder, 'address'), `${formatAddress(address)}\n`)
  if (former !== null) reportLine(`earlier links lead to ${formatAddress(former)}; send them again`)
}

async function storedAddress(classFolder: string): Promise<Address | null> {
  const text = await readFile(join(classFolder, 'address'), 'utf8').catch(() => null)
  return text === null ? null : parseAddress(text.trim())
}

/** Returns the IP address of a name. Throws ViolinError `usage`, also if the name stands for all addresses. */
export async function resolveAddress({ host, port }: Address): Promise<Address> {
  const remedy = 'name an address of this host with --listen'
  const { address } = await lookup(host).catch((error: unknown) => {
    throw new ViolinError('usage', `${host} has no address: ${reasonOf(error)}`, remedy)
  })
  if (wildcards.includes(address) && !wildcards.includes(host))
    throw new ViolinError('usage', `${host} resolves to ${address}`, remedy)
  return { host: address, port }
}
