/** Tells the settings that a student typed in a machine from those of the exercise. Pure. */

/** The files of a student's work that have the output of commands. */
export const stateFiles = {
  addresses: 'addresses.txt',
  routes: 'routes.txt',
  forwarding: 'forwarding.txt',
  frr: 'running-frr.conf',
  firewall: 'running-nftables.conf'
} as const

export interface Setting {
  readonly kind: keyof typeof stateFiles
  /** Identifies it, as in `the address 10.1.0.10/24 of eth0`. */
  readonly name: string
  /** A line of a script that makes it has all these words. */
  readonly words: readonly string[]
  readonly add: readonly string[]
  readonly remove: readonly string[]
}

/** What a machine gets at each start. */
export interface Start {
  /** Its scripts and other files, and commands for what the topology sets. */
  readonly lines: readonly string[]
  readonly frr: string
}

/** Returns the settings of a machine in the order in which they can be made. `read` returns one of {@link stateFiles}. */
export function settingsOf(read: (file: string) => string): Setting[] {
  return [
    ...addressesIn(read(stateFiles.addresses)),
    ...routesIn(read(stateFiles.routes)),
    ...forwardingIn(read(stateFiles.forwarding)),
    ...tablesIn(read(stateFiles.firewall)),
    ...frrLinesIn(read(stateFiles.frr))
  ]
}

const commandOf: Readonly<Record<'addresses' | 'routes' | 'forwarding', RegExp>> = {
  addresses: /\bip( -\d)? a|ifconfig|address/,
  routes: /\bip( -\d)? r|route|gateway/,
  forwarding: /forward/
}

/** Returns a test for the settings that a start makes. It does not run scripts, so computed values count as typed. */
export function madeBy(start: Start): (setting: Setting) => boolean {
  const frr = new Set(frrLinesIn(start.frr).map(({ name }) => name))
  const lines = start.lines.filter((line) => !/^\s*[#!]/.test(line))
  const has = (line: string, word: string): boolean =>
    line
      .split(/[\s;'"]+/)
      .some((one) => one === word || word.startsWith(`${one}/`) || one.startsWith(`${word}/`))
  const text = compact(lines.join(''))
  return ({ kind, name, words }) => {
    // A file need not indent its blocks.
    if (kind === 'frr') return frr.has(name) || frr.has(frrName(words))
    if (kind === 'firewall') return words.every((rule) => text.includes(compact(rule)))
    return lines.some((line) => commandOf[kind].test(line) && words.every((word) => has(line, word)))
  }
}

export interface Carried {
  /** The student's settings, without those that the correction withdraws. */
  readonly kept: readonly Setting[]
  readonly remove: readonly Setting[]
  readonly add: readonly Setting[]
}

/** Returns the changes after an update that give a machine both its former settings and the correction. */
export function carrySettings(
  [before, after]: readonly [readonly Setting[], readonly Setting[]],
  [former, next]: readonly [Start, Start],
  keepsFrr: boolean
): Carried {
  const [wasMade, isMade] = [madeBy(former), madeBy(next)]
  const isWithdrawn = (one: Setting): boolean => wasMade(one) && !isMade(one)
  const kept = before.filter((one) => !isWithdrawn(one))
  const deleted = without(after, before).filter(
    (one) => one.kind !== 'firewall' && wasMade(one) && isMade(one)
  )
  // A machine that keeps the student's frr.conf has not loaded the corrected one.
  const outdated = after.filter((one) => keepsFrr && one.kind === 'frr' && isWithdrawn(one))
  const corrected = keepsFrr ? without(frrLinesIn(next.frr), frrLinesIn(former.frr)) : []
  return {
    kept,
    remove: [...deleted, ...outdated].toReversed(),
    add: without([...kept, ...corrected], after)
  }
}

export function without(settings: readonly Setting[], others: readonly Setting[]): Setting[] {
  const known = new Set(others.map(({ add }) => add.join(' ')))
  return settings.filter(({ add }) => !known.has(add.join(' ')))
}

function* addressesIn(text: string): Generator<Setting> {
  let device = ''
  for (const line of text.split('\n')) {
    device = /^\d+: ([^:@\s]+)/.exec(line)?.[1] ?? device
    const [, address = '', peer] = /^ +inet6? (\S+)(?: peer (\S+))? /.exec(line) ?? []
    // The kernel derives the long addresses of a link.
    if (address === '' || / dynamic|scope host| fe80::\w+:\w+:\w+/.test(line)) continue
    const rest = [address, ...(peer === undefined ? [] : ['peer', peer]), 'dev', device]
    const [add, remove] = [
      ['ip', 'addr', 'add', ...rest],
      ['ip', 'addr', 'del', ...rest]
    ]
    yield { kind: 'addresses', name: `the address ${address} of ${device}`, words: [address], add, remove }
  }
}

/** The `ip` of busybox prints no protocol, so the kernel's own routes are known by their form. */
const learnedRoute =
  /proto (?!boot|static)|expires|^\S+ dev \S+ (?:scope link src|metric 256)|^(?:multicast|local|anycast) /

function routesIn(text: string): Setting[] {
  const lines = text.split(/\n(?![ \t])/).map((line) => line.trim().replaceAll(/\s+/g, ' '))
  const routes = lines
    .filter((line) => line !== '' && !learnedRoute.test(line))
    .map((line) => line.replaceAll(/ (?:linkdown|dead|pref medium|metric 1024)\b/g, ''))
  // A gateway can need a direct route.
  return routes
    .toSorted((a, b) => Number(a.includes(' via ')) - Number(b.includes(' via ')))
    .map((route) => {
      const [ip, rest] = [['ip', route.includes(':') ? '-6' : '-4', 'route'], route.split(' ')]
      const words = rest.filter((word) => /^[\da-f]*[.:]/.test(word))
      const [add, remove] = [
        [...ip, 'add', ...rest],
        [...ip, 'del', ...rest]
      ]
      return { kind: 'routes', name: `the route ${route}`, words, add, remove }
    })
}

function forwardingIn(text: string): Setting[] {
  return Array.from(text.matchAll(/^(\/proc\/sys\/net\/ipv([46])[\w/]+):1$/gm), ([, path, family]) => ({
    kind: 'forwarding',
    name: `the forwarding of IPv${family}`,
    words: [],
    add: ['sh', '-c', `echo 1 >${path}`],
    remove: ['sh', '-c', `echo 0 >${path}`]
  }))
}

function tablesIn(text: string): Setting[] {
  return text
    .replaceAll(/ packets \d+ bytes \d+/g, '')
    .split(/^(?=table )/m)
    .flatMap((table) => {
      const head = /^table \w+ (?!violin)\S+/.exec(table)?.[0]
      if (head === undefined) return []
      const words = table
        .split('\n')
        .map((line) => line.replace(/^\s*type [^;]*;(?: policy accept;)?|#.*/, ''))
      const [add, remove] = [
        ['nft', `add ${head}\ndelete ${head}\n${table}`],
        ['nft', `delete ${head}`]
      ]
      return { kind: 'firewall', name: `the rules of ${head}`, words, add, remove }
    })
}

/** Lines that FRR prints by itself, or that only end a block. */
const frrFrame =
  /^(?:$|[!#]|end$|exit|Building |Current |frr |hostname |domainname |username |log |(?:no )?(?:service |ip(?:v6)? forwarding))/
/** FRR nests no deeper. */
const maxFrrDepth = 8

function frrLinesIn(text: string): Setting[] {
  let blocks: { readonly indent: number; readonly line: string }[] = []
  return text.split('\n').flatMap((written) => {
    const [indent, line] = [written.search(/\S/), written.trim().replaceAll(/\s+/g, ' ')]
    if (frrFrame.test(line)) return []
    blocks = [...blocks.filter((one) => one.indent < indent).slice(0, maxFrrDepth), { indent, line }]
    const path = blocks.map((one) => one.line)
    const vtysh = (last: string): string[] => [
      'vtysh',
      ...['configure terminal', ...path.with(-1, last)].flatMap((one) => ['-c', one])
    ]
    const opposite = line.startsWith('no ') ? line.slice('no '.length) : `no ${line}`
    return { kind: 'frr', name: frrName(path), words: [line], add: vtysh(line), remove: vtysh(opposite) }
  })
}

function frrName(path: readonly string[]): string {
  return `the line "${path.join(' > ')}" of FRR`
}

function compact(text: string): string {
  return text.replaceAll(/[\s;"{}]/g, '')
}
