/** Resolves the names in members' addresses while this host uses an exit. The exit itself may be reachable only by one. */
import { randomInt } from 'node:crypto'
import { lookup } from 'node:dns/promises'
import { readFile } from 'node:fs/promises'
import * as dns from 'dns-packet'
import { bypassMark } from '#core/doors/mesh-bypass.ts'
import { exitResolver } from '#core/networks/exits.ts'
import { firstSuccess } from '#mesh/connections/first-success.ts'
import { exchange, nameServersIn } from '../dns/forwarder.ts'

/** Time for the usual look-up, which passes the exit, before the host's name servers are asked directly. */
const headStartMs = 1_000
/** The first file has the servers behind systemd-resolved, whose own queries pass the exit. */
const serverFiles = ['/run/systemd/resolve/resolv.conf', '/etc/resolv.conf']

/** Returns the addresses of a name. Throws if it has none. */
export function resolveMemberName(name: string): Promise<readonly string[]> {
  const usual = async (): Promise<string[]> =>
    (await lookup(name, { all: true })).map(({ address }) => address)
  const never = new AbortController().signal
  return firstSuccess([usual, () => askDirectly(name)], (ask) => ask(), headStartMs, never)
}

async function askDirectly(name: string): Promise<string[]> {
  const texts = await Promise.all(serverFiles.map((path) => readFile(path, 'latin1').catch(() => '')))
  for (const address of nameServersIn(texts.join('\n')).filter((one) => one !== exitResolver)) {
    const found = await Promise.all([ask(address, name, 'A'), ask(address, name, 'AAAA')])
    if (found.flat().length > 0) return found.flat()
  }
  throw new Error(`${name} has no address`)
}

async function ask(address: string, name: string, type: 'A' | 'AAAA'): Promise<string[]> {
  const query = dns.encode({
    id: randomInt(0x10000),
    flags: dns.RECURSION_DESIRED,
    questions: [{ name, type }]
  })
  const response = await exchange(query, 'udp', { address, port: 53, mark: bypassMark })
  const { answers = [] } = response === null ? {} : dns.decode(response)
  return answers.flatMap((answer) => (answer.type === type ? [answer.data] : []))
}
