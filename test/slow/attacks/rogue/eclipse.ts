/** Surrounds a key of the DHT with members that answer with nothing, with old or wrong values, or never. */
import { createHash } from 'node:crypto'
import { once } from 'node:events'
import { peerIdFromString } from '@libp2p/peer-id'
import { lpStream } from '@libp2p/utils'
import type { StreamHandler } from '@libp2p/interface'
import { hostIdOf } from '#core/admission/host-id.ts'
import type { PublicKey } from '#core/base/ids.ts'
import { freshSeed, publicKeyOfSeed } from '#daemon/local/crypto.ts'
import { protocolPrefix } from '#mesh/node.ts'
import { kadAnswer, kadTypes, readKad } from './kad.ts'
import { rogueMember, reportConnected } from './member.ts'
import { connectMinted, mint } from './minted.ts'
import { type Attack, ask, flipped } from './records.ts'

/** More members than the DHT asks first. */
const around = 24
/** Number of generated keys, of which the nearest to the target are used. */
const drawn = 3_000

const encoder = new TextEncoder()
const sha256 = (bytes: Uint8Array): Buffer => createHash('sha256').update(bytes).digest()

/**
 * `words`: the key to surround, the IP address of the owner's host, and keys whose current pointers serve as
 * outdated ones later. Members are named `near…`.
 */
export async function eclipse(attack: Omit<Attack, 'rogue'>): Promise<Record<string, number>> {
  const { self, target, words, until } = attack
  const [surrounded = '', ownerIp = '', ...keys] = words
  const old = await pointersOf(attack, ownerIp, keys)
  const member = mint(self, around)
  const members = nearest(surrounded).map((seed, slot) => member(slot, seed))
  const ids = members.map(({ key }) => multihashOf(key))
  const requests = new Map<string, number>()
  const address = `/ip4/${target.ip}/tcp/${target.port}`
  const kad = `${protocolPrefix(self.identity.mesh)}/kad/1`
  const rogues = await Promise.all(
    members.map((minted, index) =>
      connectMinted(self, minted, `near${index}`, {
        address,
        handlers: { [kad]: answering(index, old, ids, requests) }
      })
    )
  )
  reportConnected()
  // The parent process ends the attack by closing standard input.
  await once(process.stdin.resume(), 'end', {
    signal: AbortSignal.timeout(Math.ceil(until - performance.now()))
  })
  const held = rogues.filter(({ connection }) => connection.status === 'open').length
  return {
    held,
    surrounded: requests.get(`/violin/${surrounded}`) ?? 0,
    old: keys.reduce((sum, key) => sum + (requests.get(`/violin/${key}`) ?? 0), 0)
  }
}

function answering(
  index: number,
  old: ReadonlyMap<string, Uint8Array>,
  ids: readonly Uint8Array[],
  requests: Map<string, number>
): StreamHandler {
  return async (stream) => {
    const wire = lpStream(stream, { maxDataLength: 1 << 20 })
    const message = readKad((await wire.read()).subarray())
    const key = new TextDecoder().decode(message.key)
    if (message.type === kadTypes.getValue) requests.set(key, (requests.get(key) ?? 0) + 1)
    const about = message.type === kadTypes.getValue || message.type === kadTypes.putValue
    const known = message.type === kadTypes.getValue ? (old.get(key) ?? null) : null
    // All members answer pings, since the DHT drops those that do not. A quarter of them answers nothing else.
    if (about && index % 4 === 3) return
    const value = known === null || index % 4 === 0 ? null : index % 4 === 1 ? known : flipped(known, 60)
    const closer = message.type === kadTypes.ping ? [] : ids.slice(0, 20)
    await wire.write(kadAnswer(message, value, closer))
    await stream.close()
  }
}

/** Returns the current pointers for some keys from the owner's host. */
export async function pointersOf(
  { self, target }: Omit<Attack, 'rogue'>,
  ip: string,
  keys: readonly string[]
): Promise<ReadonlyMap<string, Uint8Array>> {
  await using rogue = await rogueMember({
    seed: self.identity.hostSeed,
    meshId: self.identity.mesh,
    presentation: self.identity.membership,
    address: `/ip4/${ip}/tcp/${target.port}`
  })
  const found = new Map<string, Uint8Array>()
  for (const key of keys) {
    const answer = await ask(rogue, 'pointer', encoder.encode(JSON.stringify({ key })))
    const { pointer } = JSON.parse(new TextDecoder().decode(answer)) as { pointer: string | null }
    if (pointer !== null) found.set(`/violin/${key}`, Buffer.from(pointer, 'base64'))
  }
  return found
}

/** Returns the seeds of many whose peer ids are nearest to a key. */
function nearest(key: string): Uint8Array[] {
  const wanted = sha256(encoder.encode(`/violin/${key}`))
  const distance = (seed: Uint8Array): Buffer =>
    Buffer.from(sha256(multihashOf(publicKeyOfSeed(seed))).map((byte, i) => byte ^ (wanted[i] as number)))
  return Array.from({ length: drawn }, () => freshSeed())
    .map((seed) => ({ seed, away: distance(seed) }))
    .toSorted((a, b) => Buffer.compare(a.away, b.away))
    .slice(0, around)
    .map(({ seed }) => seed)
}

function multihashOf(key: PublicKey): Uint8Array {
  return peerIdFromString(hostIdOf(key)).toMultihash().bytes
}
