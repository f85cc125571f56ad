/**
 * Runs one attack of a compromised member, and prints its counts as one line of JSON. Arguments: the attack, its
 * duration in seconds, the folder with the member's identity, the IP address of the target, and the words of the
 * attack.
 */
import { loadIdentity } from '#daemon/local/identity.ts'
import { loadHost } from '#daemon/peers/host.ts'
import { attacks, halfOpen } from './attacks.ts'
import { eclipse } from './eclipse.ts'
import { rogueMember } from './member.ts'
import { stayConnected } from './minted.ts'
import { replayHalves } from './relay.ts'

const [name, seconds, dir, ip, ...words] = process.argv.slice(2) as [string, string, string, string]
const target = { ip, port: 4780 }

// Errors of abandoned streams do not matter here.
process.on('unhandledRejection', () => undefined)
// Timers of awaited time limits do not keep the process alive, so this one does.
setInterval(() => undefined, 1_000)

async function act(): Promise<Record<string, number>> {
  const until = performance.now() + Number(seconds) * 1000
  if (name === 'half-open') return halfOpen(ip, target.port, until)
  const self = await loadHost(dir, await loadIdentity(dir), {
    limits: { allow: null, netns: true, shareUsr: false, withoutJail: false },
    relay: true
  })
  if (name === 'sit') return stayConnected({ self, target, until, words })
  if (name === 'eclipse') return eclipse({ self, target, until, words })
  if (name === 'relay') return replayHalves({ self, target, until, words })
  const attack = attacks[name]
  if (attack === undefined) throw new RangeError(`no attack ${name}`)
  await using rogue = await rogueMember({
    seed: self.identity.hostSeed,
    meshId: self.identity.mesh,
    presentation: self.identity.membership,
    address: `/ip4/${ip}/tcp/${target.port}`
  })
  // Awaited here because the connection closes at the end of this block. The duration starts after the connection.
  return await attack({ self, rogue, target, words, until: performance.now() + Number(seconds) * 1000 })
}

const did = await act()
process.stdout.write(`${JSON.stringify(did)}\n`)
process.exit()
