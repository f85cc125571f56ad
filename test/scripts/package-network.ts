/**
 * Runs a command in a network namespace that reaches only the sources of packages, so that its daemons meet no real network.
 * Arguments: the hosts file that the command uses, the URLs of the sources as one word, and the command.
 */
import { execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { connect, createServer, isIPv4, type Socket } from 'node:net'
import { hostname } from 'node:os'
import { pipeline } from 'node:stream'
import { programPath } from '#process/programs.ts'
import { inNetworkNamespaceFd, newNetworkNamespace } from '#syscalls/netns.ts'

const [hostsFile = '', urls = '', program = '', ...args] = process.argv.slice(2)
const sources = (urls.match(/https?:\/\/[^\s";]+/g) ?? []).map((text) => {
  const { hostname: host, port, protocol } = new URL(text)
  return { host, port: Number(port || (protocol === 'https:' ? 443 : 80)) }
})
/** The address of each host inside the namespace. */
const addresses = new Map([
  ...sources.map(({ host }, index) => [host, isIPv4(host) ? host : `127.0.2.${index + 1}`] as const),
  ['localhost', '127.0.0.1'],
  [hostname(), '127.0.0.1']
])

/** Continues a connection from the namespace in the computer's network. */
function forward(client: Socket): void {
  const address = client.localAddress?.replace('::ffff:', '')
  const source = sources.find(
    ({ host, port }) => addresses.get(host) === address && port === client.localPort
  )
  if (source === undefined) client.destroy()
  // The client sees a failure as the end of its connection.
  else pipeline(client, connect({ ...source, allowHalfOpen: true }), client, () => undefined)
}

writeFileSync(hostsFile, Array.from(addresses, ([host, address]) => `${address} ${host}\n`).join(''))
const child = inNetworkNamespaceFd(newNetworkNamespace(), () => {
  execFileSync(programPath('ip'), ['link', 'set', 'lo', 'up'])
  for (const address of addresses.values())
    if (!address.startsWith('127.')) execFileSync(programPath('ip'), ['address', 'add', address, 'dev', 'lo'])
  // Without an address, `listen` creates its socket at once, and so in the namespace.
  for (const port of new Set(sources.map((source) => source.port)))
    createServer({ allowHalfOpen: true }, forward).listen(port)
  return spawn(program, args, { stdio: 'inherit' })
})
const [status] = (await once(child, 'exit')) as [number | null]
process.exit(status ?? 1)
