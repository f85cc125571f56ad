/** Chooses the proxy of a download from the environment, by the rules of curl. Pure. */
import { isIP } from 'node:net'
import { unescape } from 'node:querystring'
import { ViolinError } from '#core/base/errors.ts'
import { overlaps, parseNetwork } from '#core/ip/networks.ts'

const schemes = ['http', 'https', 'socks4', 'socks4a', 'socks5', 'socks5h'] as const

export interface Proxy {
  readonly scheme: (typeof schemes)[number]
  readonly host: string
  readonly port: number
  /** Empty: the proxy needs no login. */
  readonly user: string
  readonly password: string
  /** The variable or option that names it, for messages. */
  readonly setting: string
}

/** The differences of another program from curl. */
export interface ProxyRules {
  /** An option that precedes the variables. */
  readonly option?: { readonly name: string; readonly value: string }
  /** The port of an HTTP proxy whose address has none. */
  readonly httpPort?: number
}

const curlPort = 1080

/** Returns the proxy for a URL; null: none. Throws ViolinError `usage` if the setting that applies is invalid. */
export function proxyFor(
  url: URL,
  env: NodeJS.ProcessEnv,
  { option, httpPort = curlPort }: ProxyRules = {}
): Proxy | null {
  const host = hostOf(url)
  if (isLoopback(host) || isExempt(host, portOf(url), exemptions(env))) return null
  if (option !== undefined) return parseProxy(option.name, option.value, httpPort)
  // HTTP_PROXY does not count, because web servers set it from a header of the request.
  const own = url.protocol === 'https:' ? ['https_proxy', 'HTTPS_PROXY'] : ['http_proxy']
  const variable = [...own, 'all_proxy', 'ALL_PROXY'].find((name) => (env[name] ?? '') !== '')
  return variable === undefined ? null : parseProxy(variable, env[variable] ?? '', httpPort)
}

/** Returns the name or address in a URL, without the brackets of IPv6. */
export function hostOf({ hostname }: URL): string {
  return hostname.replace(/^\[(.*)\]$/, '$1')
}

export function portOf({ port, protocol }: URL): number {
  return port !== '' ? Number(port) : protocol === 'https:' ? 443 : 80
}

/** Returns `HOST:PORT`. */
export function authorityOf({ host, port }: Pick<Proxy, 'host' | 'port'>): string {
  return `${isIP(host) === 6 ? `[${host}]` : host}:${port}`
}

export function isLoopback(host: string): boolean {
  return /^(localhost\.?|127(\.\d{1,3}){3}|::1)$/.test(host)
}

function parseProxy(setting: string, text: string, httpPort: number): Proxy {
  const [, named = 'http', rest = ''] = /^(?:(\w+):\/\/)?(.*)$/s.exec(text.trim()) ?? []
  const scheme = schemes.find((one) => one === named.toLowerCase().replace(/^socks$/, 'socks4'))
  // A URL of an unknown scheme keeps the ports 80 and 443.
  const url = URL.parse(`proxy://${rest}`)
  // The message omits the value, which can contain a password.
  if (scheme === undefined || url === null || url.hostname === '')
    throw new ViolinError(
      'usage',
      `${setting} does not name a proxy`,
      `write [SCHEME://][USER:PASSWORD@]HOST:PORT with one of ${schemes.join(', ')}, or unset it`
    )
  const usualPort = scheme === 'https' ? 443 : scheme === 'http' ? httpPort : curlPort
  const port = url.port === '' ? usualPort : Number(url.port)
  const user = unescape(url.username)
  const password = unescape(url.password)
  return { scheme, host: hostOf(url), port, user, password, setting }
}

function exemptions(env: NodeJS.ProcessEnv): string[] {
  const list = [env['no_proxy'], env['NO_PROXY']].find((text) => (text ?? '') !== '') ?? ''
  return list.toLowerCase().match(/[^\s,]+/g) ?? []
}

/** Beyond the rules of curl, an entry can have a port or begin with `*.`, as for Docker. */
function isExempt(host: string, port: number, entries: readonly string[]): boolean {
  const address = isIP(host) === 0 ? null : parseNetwork(host)
  return entries.some((entry) => {
    if (entry === '*') return true
    const name = isIP(entry) === 0 ? entry.replace(new RegExp(`:${port}$`), '') : entry
    if (address === null)
      return `.${host.replace(/\.$/, '')}`.endsWith(`.${name.replaceAll(/^\*?\.|\.$/g, '')}`)
    const network = parseNetwork(name.replaceAll(/[[\]]/g, ''))
    return network !== null && overlaps(network, address)
  })
}
