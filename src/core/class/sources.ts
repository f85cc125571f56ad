/** Finds the commands in the scripts of a machine that make a setting. It runs no script, so it misses computed values. Pure. */
import { frrLinesIn, frrName, type Setting } from './settings.ts'

/** What a machine gets at each start. */
export interface Start {
  /** Of its scripts and services, with commands for what the topology sets. */
  readonly lines: readonly string[]
  readonly frr: string
}

/** A command without its verb, or with `del`, makes no setting. `ip` and `tc` accept abbreviated verbs. */
const commandOf: Readonly<Record<Exclude<Setting['kind'], 'frr' | 'firewall'>, RegExp>> = {
  interfaces: /\bip (?:l|tun).* (?:add|master|type|down)|brctl|ovs-vsctl|^iface/,
  queues: /\btc +q\w* +(?:a|r|c)/,
  addresses: /\bip( +-\d)? +a\w* +(?:a|r|c)|ifconfig|^address/,
  routes: /\bip( +-\d)? +r(?:o\w*)? +(?:a|rep|c|p)|\broute (?:.* )?add |^route \S+ \S+$|^gateway/,
  rules: /\bip( +-\d)? +ru\w* +a/,
  forwarding: /^(?!echo 0).*forward(?!\w* ?= ?0)/,
  iptables: /ip6?tables/,
  names: /^name |hosts|nameserver|search/
}

export function sourcesIn(start: Start): (setting: Setting) => string[] {
  const frr = new Set(frrLinesIn(start.frr).map(({ name }) => name))
  const commands = start.lines
    .flatMap((line) => line.replace(/(?:^|\s)#.*|^\s*!.*/, '').split(/;|&&/))
    .map((command) => command.trim())
  const text = compact(commands.join(''))
  return ({ kind, name, words }) => {
    // A file need not indent its blocks.
    if (kind === 'frr') return frr.has(name) || frr.has(frrName(words)) ? [name] : []
    if (kind === 'firewall') return words.every((rule) => text.includes(compact(rule))) ? [name] : []
    return commands.filter((command) => {
      if (!commandOf[kind].test(command)) return false
      if (kind === 'forwarding') return words.every((word) => command.includes(word))
      const written = command.replace(/^gateway|\S+\/0\b/, 'default').split(/[\s,'"]+/)
      // A rule with a further address or port is another rule.
      const values = kind === 'iptables' ? written.filter((word) => /^\d[\d./:]/.test(word)) : []
      return hasAll(written, words) && hasAll(words, values)
    })
  }
}

/** An address also matches without its prefix length. */
function hasAll(words: readonly string[], wanted: readonly string[]): boolean {
  return wanted.every((word) =>
    words.some((one) => one === word || word.startsWith(`${one}/`) || one.startsWith(`${word}/`))
  )
}

function compact(text: string): string {
  return text.replaceAll(/[\s;"{}]/g, '')
}
