/** Chooses the TCP ports of hosts on the loopback interface. */
import { randomInt } from 'node:crypto'
import { once } from 'node:events'
import { createServer } from 'node:net'
import { codeOf, ViolinError } from '#core/base/errors.ts'
import { type HostSite, loopbackIp } from './plan.ts'

/** Below the ephemeral ports, so that no outgoing connection takes the port of a host that is switched off. */
const range = { first: 20_000, count: 12_000 } as const

/** Returns the sites with free ports, and without delays. Throws ViolinError `port-taken`, `boot-failed`. */
export async function onLoopbackPorts(sites: readonly Pick<HostSite, 'name'>[]): Promise<HostSite[]> {
  const ports: number[] = []
  // Another lab can have chosen ports on which it does not listen yet.
  const start = randomInt(range.count)
  for (let tried = 0; ports.length < sites.length; tried++) {
    if (tried === range.count)
      throw new ViolinError(
        'port-taken',
        `all TCP ports from ${range.first} on are in use`,
        'find what uses them: ss -ltnp'
      )
    const port = range.first + ((start + tried) % range.count)
    if (await isFree(port)) ports.push(port)
  }
  return sites.map(({ name }, index) => ({ name, delayMs: 0, port: ports[index] as number }))
}

async function isFree(port: number): Promise<boolean> {
  const probe = createServer((socket) => socket.destroy()).listen(port, loopbackIp)
  try {
    await once(probe, 'listening')
  } catch (error: unknown) {
    if (codeOf(error) === 'EADDRINUSE') return false
    throw new ViolinError(
      'boot-failed',
      `cannot listen on ${loopbackIp}: ${codeOf(error)}`,
      'enable the loopback interface: ip link set lo up'
    )
  }
  await probe[Symbol.asyncDispose]()
  return true
}
