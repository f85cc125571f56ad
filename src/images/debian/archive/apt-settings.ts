/** Reads how this machine's apt reaches Debian (apt-transport-http(1), sources.list(5)). Without apt, the defaults apply. */
import { readOrEmpty } from '#process/files/read.ts'
import { runSync } from '#process/spawn.ts'
import type { ServerTls } from '../../download/connect.ts'
import { defaultSilenceMs } from '../../download/download.ts'
import { type Proxy, proxyFor } from '../../download/proxy.ts'

export interface MirrorAccess {
  /** Returns the proxy; null: none. Throws ViolinError `usage` if its setting is invalid. */
  readonly proxy: () => Proxy | null
  readonly tls: ServerTls
  /** Attempts without progress. */
  readonly maxAttempts: number
  readonly silenceMs: number
  /** Operators permit this for a snapshot of the archive. */
  readonly acceptsExpired: boolean
  /** Operators permit this on a computer without a reliable clock. */
  readonly acceptsFuture: boolean
}

/** Suites of Debian, by their archive. Ubuntu's have other names. */
const releases = '(bullseye|bookworm|trixie|forky|duke|sid|testing|unstable|(old)*stable)'
const debianSuites: Readonly<Record<'main' | 'security', RegExp>> = {
  main: new RegExp(`^${releases}(-updates|-backports)?$`),
  security: new RegExp(`^${releases}-security$`)
}
/** The default of `Acquire::Retries`. */
const defaultRetries = 3
const queryTimeoutMs = 30_000

/**
 * Returns the sources of apt that may be mirrors of Debian. Other vendors name their suites after Debian's, too, so only
 * the signature decides. An address can contain a password.
 */
export function aptMirrors(archive: keyof typeof debianSuites = 'main'): string[] {
  // Without `--no-release-info`, apt lists nothing before the first `apt-get update`.
  const format = ['--no-release-info', '--format', '$(RELEASE) $(REPO_URI)']
  const addresses = query(
    '/usr/bin/apt-get',
    'indextargets',
    ...format,
    'Identifier: Packages',
    'Component: main'
  )
    .split('\n')
    .map((line) => line.split(' '))
    .flatMap(([suite = '', address = '']) =>
      debianSuites[archive].test(suite) ? listedMirrors(address) : []
    )
    .map((address) => address.replace(/^copy:/, 'file:').replace(/\/+$/, ''))
    .filter((address) => /^(https?:|file:\/(?!\/[^/]))/.test(address) && URL.canParse(address))
  return [...new Set(addresses)]
}

/** Returns how apt would download from a mirror. */
export function aptAccess(mirror: string): MirrorAccess {
  const lines = query('/usr/bin/apt-config', 'dump', '--no-empty', '--format', '%f %v%n', 'Acquire').split(
    '\n'
  )
  // The names of options ignore case.
  const setting = (name: string): string => {
    const prefix = `acquire::${name} `.toLowerCase()
    return lines.find((line) => line.toLowerCase().startsWith(prefix))?.slice(prefix.length) ?? ''
  }
  const { protocol = 'http:', hostname = '' } = URL.parse(mirror) ?? {}
  const scheme = protocol.slice(0, -1)
  // The options of `http` are the defaults of `https`.
  const option = (name: string): string => setting(`${scheme}::${name}`) || setting(`http::${name}`)
  const detector = option('Proxy-Auto-Detect') || option('ProxyAutoDetect')
  const proxy =
    option(`Proxy::${hostname}`) || (detector === '' ? '' : query(detector, mirror)) || option('Proxy')
  const hostOption = (name: string): string =>
    option(`${hostname}::${name}`) || option(`${name}::${hostname}`) || option(name)
  const isOff = (value: string): boolean => /^(false|no|off|0)$/i.test(value)
  const [ca, cert, key] = ['CaInfo', 'SslCert', 'SslKey'].map((name) => readOrEmpty(hostOption(name)))
  const retries = setting('Retries')
  return {
    proxy: () => aptProxy(new URL(mirror), proxy),
    tls: {
      ca: ca ? [ca] : [],
      ...(cert ? { client: { cert, key: key || cert } } : {}),
      isInsecure: isOff(hostOption('Verify-Peer'))
    },
    maxAttempts: 1 + (/^\d+$/.test(retries) ? Number(retries) : defaultRetries),
    silenceMs: Number(option('Timeout')) > 0 ? Number(option('Timeout')) * 1_000 : defaultSilenceMs,
    acceptsExpired: isOff(setting('Check-Valid-Until')) || isOff(setting('Check-Date')),
    acceptsFuture: isOff(setting('Check-Date'))
  }
}

/** `value` is that of apt's options; empty: the variables apply. */
function aptProxy(mirror: URL, value: string): Proxy | null {
  // apt finds no host in a value without a colon, such as `DIRECT` or `false`, and then connects directly.
  if (value !== '' && !value.includes(':')) return null
  const option = { name: "apt's option Proxy", value }
  return proxyFor(mirror, process.env, { httpPort: 80, ...(value !== '' && { option }) })
}

/** Returns the path in an option such as `Dir::Etc::netrc/f` (apt-config(8)); empty: apt is missing. */
export function aptPath(option: string): string {
  return /^VALUE='(.*)'$/.exec(query('/usr/bin/apt-config', 'shell', 'VALUE', option))?.[1] ?? ''
}

/** Returns the addresses in a local list of mirrors (apt-transport-mirror(1)), as Debian's cloud images have it. */
function listedMirrors(address: string): string[] {
  const path = /^mirror\+file:\/*(\/.*?)\/?$/.exec(address)?.[1]
  if (path === undefined) return [address]
  return readOrEmpty(path).match(/^(http|file:)\S+/gm) ?? []
}

/** Returns the output of a program; empty: it is missing or failed. */
function query(program: string, ...argv: readonly string[]): string {
  try {
    return runSync(program, argv, queryTimeoutMs, process.env).trim()
  } catch {
    return ''
  }
}
