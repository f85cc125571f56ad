/** Reads how this machine's apt reaches Debian (apt-transport-http(1), sources.list(5)). Without apt, the defaults apply. */
import { existsSync, readFileSync } from 'node:fs'
import { runSync } from '#process/spawn.ts'

export interface MirrorAccess {
  /** This process's environment, with the proxy of apt's configuration if that names one. */
  readonly env: NodeJS.ProcessEnv
  readonly maxAttempts: number
  /** Operators permit this for a snapshot of the archive. */
  readonly acceptsExpired: boolean
}

/** Suites of Debian's main archive. Ubuntu's have other names, and so have those of security updates. */
const debianSuite =
  /^(bullseye|bookworm|trixie|forky|duke|sid|testing|unstable|(old)*stable)(-updates|-backports)?$/
/** The default of `Acquire::Retries`. */
const defaultRetries = 3
const queryTimeoutMs = 30_000

/**
 * Returns the sources of apt that may be mirrors of Debian. Other vendors name their suites after Debian's, too, so only
 * the signature decides.
 */
export function aptMirrors(): string[] {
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
    .flatMap(([suite = '', address = '']) => (debianSuite.test(suite) ? listedMirrors(address) : []))
    .flatMap((address) => URL.parse(address) ?? [])
    .filter(({ protocol }) => /^https?:$/.test(protocol))
    // Messages contain the address, so it must have no password.
    .map(({ origin, pathname }) => origin + pathname.replace(/\/+$/, ''))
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
  const retries = setting('Retries')
  return {
    env:
      proxy === 'DIRECT' ? {} : { ...process.env, ...(proxy === '' ? {} : { [`${scheme}_proxy`]: proxy }) },
    maxAttempts: 1 + (/^\d+$/.test(retries) ? Number(retries) : defaultRetries),
    acceptsExpired: ['Check-Valid-Until', 'Check-Date'].some((name) =>
      /^(false|no|off|0)$/i.test(setting(name))
    )
  }
}

/** Returns the addresses in a local list of mirrors (apt-transport-mirror(1)), as Debian's cloud images have it. */
function listedMirrors(address: string): string[] {
  const path = /^mirror\+file:\/*(\/.*?)\/?$/.exec(address)?.[1]
  if (path === undefined) return [address]
  return existsSync(path) ? (readFileSync(path, 'utf8').match(/^http\S+/gm) ?? []) : []
}

/** Returns the output of a program; empty: it is missing or failed. */
function query(program: string, ...argv: readonly string[]): string {
  try {
    return runSync(program, argv, queryTimeoutMs, process.env).trim()
  } catch {
    return ''
  }
}
