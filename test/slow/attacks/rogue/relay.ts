/** A member that relays the key agreement of two unconnected hosts, and replays it afterwards. */
import { setTimeout } from 'node:timers/promises'
import { lpStream } from '@libp2p/utils'
import type { StreamHandler } from '@libp2p/interface'
import { parseJsonBytes } from '#daemon/local/wire.ts'
import type { RelayedKeyShare } from '#daemon/trunks/relayed-key-share.ts'
import { protocolPrefix } from '#mesh/node.ts'
import { type Rogue, rogueMember, reportConnected } from './member.ts'
import { type Attack, ask } from './records.ts'

interface Relayed {
  /** The host that received it. */
  readonly to: number
  readonly body: Uint8Array
}

/** `words`: the IP address of the other host. Replays all relayed halves after the agreement. */
export async function replayHalves(attack: Omit<Attack, 'rogue'>): Promise<Record<string, number>> {
  const { self, target, until, words } = attack
  const protocol = `${protocolPrefix(self.identity.mesh)}/trunk-by/1`
  const sides: Rogue[] = []
  const relayed: Relayed[] = []
  let agreed = 0
  let replayed = 0
  let accepted = 0
  const relayTo =
    (to: number): StreamHandler =>
    async (stream) => {
      const wire = lpStream(stream, { maxDataLength: 1 << 20 })
      const body = (await wire.read()).subarray()
      const answer = await ask(sides[to] as Rogue, 'trunk-by', body).catch((error: Error) => error)
      const isRefusal = answer instanceof Error
      if (!isRefusal && hasHalf(answer)) agreed++
      relayed.push({ to, body })
      const bytes = isRefusal ? Buffer.from(answer.message) : answer
      await wire.write(Buffer.concat([Uint8Array.of(isRefusal ? 1 : 0), bytes]))
      await stream.close()
    }
  for (const [side, ip] of [target.ip, words[0]].entries())
    sides.push(
      await rogueMember({
        seed: self.identity.hostSeed,
        meshId: self.identity.mesh,
        presentation: self.identity.membership,
        address: `/ip4/${ip}/tcp/${target.port}`,
        handlers: { [protocol]: relayTo(1 - side) }
      })
    )
  reportConnected()
  while (agreed === 0 && performance.now() < until) await setTimeout(100)
  for (const { to, body } of relayed.slice())
    for (let i = 0; i < 20; i++) {
      replayed++
      const answer = await ask(sides[to] as Rogue, 'trunk-by', body).catch(() => null)
      if (answer !== null && hasHalf(answer)) accepted++
    }
  return { relayed: relayed.length, agreed, replayed, accepted }
}

function hasHalf(answer: Uint8Array): boolean {
  return (parseJsonBytes(answer) as RelayedKeyShare).half !== null
}
