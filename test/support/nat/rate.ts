/** Measures the TCP rate between two entities from outside: their jails have no program for it. */
import { readlinkSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import type { ChildProcess } from 'node:child_process'
import type { LabHost } from '#test-mesh/host.ts'
import { outcomeOf } from '#test-mesh/host.ts'
import { runSync, spawn } from '#process/spawn.ts'

const program = fileURLToPath(new URL('flow.ts', import.meta.url))
const timeoutMs = 20_000

/** Returns the rate from the entity with one address to that with another, in Mb/s; null: the stream ended early. */
export async function measureRate(
  from: { readonly host: LabHost; readonly ip: string },
  to: { readonly host: LabHost; readonly ip: string },
  seconds: number
): Promise<number | null> {
  const receiver = run(networkOf(to.host, to.ip), 'receive')
  const timer = setTimeout(() => receiver.kill('SIGKILL'), timeoutMs)
  const received = outcomeOf(receiver, '')
  await new Promise((resolve) => receiver.stderr?.once('data', resolve))
  const sender = run(networkOf(from.host, from.ip), 'send', to.ip, String(seconds))
  const { status, stdout } = await received
  clearTimeout(timer)
  sender.kill('SIGKILL')
  return status === 0 ? Number(stdout) : null
}

function run(network: string, ...words: readonly string[]): ChildProcess {
  const argv = [`--net=${network}`, '--', process.execPath, program, ...words]
  return spawn('/usr/bin/nsenter', argv, { stdio: ['pipe', 'pipe', 'pipe'] })
}

/** Finds the network namespace of an entity by its address. */
function networkOf(host: LabHost, ip: string): string {
  const networks = new Map(host.processes().map(({ pid }) => [networkId(pid), `/proc/${pid}/ns/net`]))
  networks.delete('')
  for (const network of networks.values()) {
    const addresses = runSync('/usr/bin/nsenter', [`--net=${network}`, '--', '/usr/sbin/ip', '-o', 'address'])
    if (addresses.includes(` ${ip}/`)) return network
  }
  throw new Error(`no entity of ${host.name} has the address ${ip}`)
}

function networkId(pid: number): string {
  try {
    return readlinkSync(`/proc/${pid}/ns/net`)
  } catch {
    // The process has ended.
    return ''
  }
}
