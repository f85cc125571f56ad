/** Settings that containerlab passes to Docker: further names, name servers and health checks. */
import { isAlias } from '#core/base/name.ts'
import { resolvPath } from '#core/routing/config-paths.ts'
import type { ForeignCommand, ForeignFile } from '../../foreign.ts'
import type { ContainerlabFile } from './file.ts'

/** Longest time for which a node waits until its health check succeeds. */
const maxHealthWaitSeconds = 60
/** Docker's defaults. */
const usualHealth = { 'start-period': 0, interval: 30, timeout: 30, retries: 3 } as const

/** Returns the commands that add the `aliases` of all nodes to /etc/hosts. */
export function aliasCommands(lab: ContainerlabFile, nodes: readonly string[]): ForeignCommand[] {
  return nodes.flatMap((node) =>
    lab.all(node, 'aliases').flatMap(({ value, path }): ForeignCommand[] => {
      const place = lab.at(path)
      if (!isAlias(value) || !isAlias(node)) {
        lab.notes.add(place, 'settings', `an alias of ${node} is not imported: it is not a valid host name`)
        return []
      }
      const text = `hosts=$(awk '{ print $0 ($2 == "${node}" ? " ${value}" : "") }' /etc/hosts) && echo "$hosts" > /etc/hosts`
      return [{ text, place, role: 'setting' }]
    })
  )
}

/** Returns /etc/resolv.conf for the `dns` of a node. */
export function resolverFiles(lab: ContainerlabFile, node: string): ForeignFile[] {
  const dns = lab.firstMap(node, 'dns')
  if (dns === null) return []
  const { servers, search, options } = dns.value
  const rows = [
    ...(servers ?? []).map((one) => ['nameserver', one]),
    ['search', ...(search ?? [])],
    ['options', ...(options ?? [])]
  ]
  const text = rows
    .flatMap((row) => (row.length > 1 ? `${row.join(' ').replaceAll(/\s/g, ' ')}\n` : []))
    .join('')
  return [{ path: resolvPath, mode: 0o644, data: new TextEncoder().encode(text), place: lab.at(dns.path) }]
}

/** Returns the `healthcheck` of a node, with the time after which Docker would call it unhealthy. */
export function healthCommands(lab: ContainerlabFile, node: string): ForeignCommand[] {
  const check = lab.firstMap(node, 'healthcheck')
  const [kind, ...words] = check?.value.test ?? []
  if (check === null || kind === 'NONE') return []
  const place = lab.at(check.path)
  if ((kind !== 'CMD' && kind !== 'CMD-SHELL') || words.length === 0) {
    lab.notes.add(
      place,
      'settings',
      `the \`healthcheck\` of ${node} is not imported: its test needs CMD or CMD-SHELL`
    )
    return []
  }
  const numberOf = (key: keyof typeof usualHealth): number =>
    Math.min(maxHealthWaitSeconds, Math.max(0, Math.trunc(Number(check.value[key]))) || usualHealth[key])
  const seconds = Math.min(
    maxHealthWaitSeconds,
    numberOf('start-period') + numberOf('interval') * numberOf('retries')
  )
  const test = kind === 'CMD' ? words : ['sh', '-c', words.join(' ')]
  return [
    {
      text: words.join(' ').replaceAll(/\s/g, ' '),
      place,
      role: 'exec',
      words: ['timeout', String(numberOf('timeout')), ...test],
      checkSeconds: seconds
    }
  ]
}
