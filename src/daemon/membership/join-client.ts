/**
 * Sends requests to members as a non-member: to join, to get another slot, or to renew an expired membership. Uses the
 * only protocol that is open to non-members, over a temporary node that presents no membership.
 */
import type { HostId, PublicKey, Signer } from '#core/base/ids.ts'
import { verifyGrant, decodeJoinAnswer, preferredSlot, encodeJoinRequest } from '#core/admission/join.ts'
import type { Chain } from '#core/admission/chain.ts'
import { invitedNetwork } from '#core/admission/network-invite.ts'
import {
  decodeNetworkAnswer,
  encodeNetworkQuestion,
  type NetworkSubnets
} from '#core/admission/network-question.ts'
import type { Token } from '#core/admission/token.ts'
import { ViolinError, errorFrom, isTransient } from '#core/base/errors.ts'
import { answerTimeout } from '#mesh/limits/answer-timeout.ts'
import type { Mesh } from '#mesh/contract.ts'
import { firstSuccess } from '#mesh/connections/first-success.ts'
import { createMesh } from '#mesh/mesh.ts'
import { directTo } from '../local/mesh-sockets.ts'
import { proxyTo } from '../local/mesh-proxy.ts'
import { crypto, signerOf } from '../local/crypto.ts'

/** A member that does not answer within this time is skipped. */
const answerTimeoutMs = 10_000
/**
 * Time for which an address is dialled before the next one is added. It is long, because the first addresses are those
 * of the inviter, which knows best which slots of its invite are free.
 */
const headStartMs = 2_000

/** The mesh and the requesting host. */
interface JoinIdentity {
  readonly meshId: PublicKey
  readonly hostSeed: Uint8Array
  readonly networkKey: Uint8Array | null
}

/** An answer and the member that sent it. */
export interface MemberAnswer<T> {
  readonly answer: T
  readonly through: HostId
  readonly address: string
}

/**
 * Sends a request to the first member that can be reached, and to the next one if it refuses. `isFinal` returns whether a refusal is final,
 * because all other members would refuse, too. Throws ViolinError: the last refusal, or `nobody-reachable`.
 */
export async function requestAsNonMember<T>(
  identity: JoinIdentity,
  addresses: readonly string[],
  sendRequest: (request: (body: Uint8Array) => Promise<Uint8Array>) => Promise<T>,
  isFinal: (error: ViolinError) => boolean = isFinalRefusal
): Promise<MemberAnswer<T>> {
  let proxyFailure = ''
  const mesh = await createMesh({
    directTo,
    proxyTo: (host, port) => proxyTo(host, port, (reason) => (proxyFailure ||= reason)),
    ...identity,
    listen: [],
    presentation: () => null,
    admit: () => false,
    knownPeers: () => [],
    mdns: false,
    log: () => {}
  })
  try {
    return await requestFromFirst(mesh, addresses, sendRequest, isFinal)
  } catch (error: unknown) {
    if (proxyFailure === '' || !(error instanceof ViolinError) || isAnswer(error)) throw error
    throw new ViolinError(error.code, `${error.message}, and ${proxyFailure}`, error.remedy, { cause: error })
  } finally {
    await mesh.close()
  }
}

async function requestFromFirst<T>(
  mesh: Mesh,
  addresses: readonly string[],
  sendRequest: (request: (body: Uint8Array) => Promise<Uint8Array>) => Promise<T>,
  isFinal: (error: ViolinError) => boolean
): Promise<MemberAnswer<T>> {
  let refusal = null as ViolinError | null
  let isReached = false
  const remaining = new Set(addresses)
  const skip = (address: string, error: unknown): void => {
    if (!(error instanceof ViolinError)) throw error
    remaining.delete(address)
    if (refusal === null || isAnswer(error)) refusal = error
  }
  const dial = async (address: string, signal: AbortSignal): Promise<Omit<MemberAnswer<T>, 'answer'>> => {
    const limited = AbortSignal.any([signal, answerTimeout(answerTimeoutMs)])
    try {
      return { through: await mesh.dial([address], limited), address }
    } catch (error: unknown) {
      if (!signal.aborted) skip(address, limited.aborted ? noAnswerError([address]) : error)
      throw error
    }
  }
  while (remaining.size > 0) {
    const reached = await firstSuccess([...remaining], dial, headStartMs, new AbortController().signal).catch(
      () => null
    )
    if (reached === null) break
    isReached = true
    try {
      const answer = await sendRequest((body) =>
        mesh.request(reached.through, 'join', body, answerTimeout(answerTimeoutMs))
      )
      return { ...reached, answer }
    } catch (error: unknown) {
      if (error instanceof ViolinError && isFinal(error)) throw error
      skip(reached.address, error)
    }
  }
  if (refusal !== null && isAnswer(refusal)) throw refusal
  if (!isReached) throw noAnswerError(addresses, refusal)
  throw new ViolinError(
    'timeout',
    `the members of the mesh are too busy to answer (${addresses.join(', ')})`,
    'run the command again',
    { cause: refusal }
  )
}

function noAnswerError(addresses: readonly string[], cause: unknown = null): ViolinError {
  return new ViolinError(
    'nobody-reachable',
    `no member of the mesh answered (${addresses.join(', ') || 'no address is known'})`,
    'check that `violin daemon` runs on the inviting host and that its port is reachable from here; --via names another address',
    { cause }
  )
}

function isAnswer(error: ViolinError): boolean {
  return !isTransient(error)
}

/** Returns whether a refusal is final. Another member may answer differently only if this one does not know the inviter yet. */
function isFinalRefusal(error: ViolinError): boolean {
  return isAnswer(error) && error.code !== 'unknown-host'
}

/** A new membership, and the name that the member found free. */
export interface Redeemed {
  readonly chain: Chain
  readonly name: string
}

interface JoiningHost {
  readonly seed: Uint8Array
  readonly signer: Signer
  readonly name: string
  readonly networkKey: Uint8Array | null
  /** Absent: it joins only the mesh. */
  readonly network?: WantedNetwork | undefined
}

/** What a new host needs of the private network for which it joins the mesh. */
interface WantedNetwork {
  readonly ip: string | undefined
  /** Throws ViolinError if this host cannot use the subnets. */
  readonly assertUsable: (subnets: NetworkSubnets) => Promise<void>
}

export type Request = (body: Uint8Array) => Promise<Uint8Array>

/**
 * Redeems a free slot of an invite. `confirm` can replace the membership over the same connection. Throws ViolinError with
 * the reason.
 */
export function redeemInvite(
  token: Token,
  host: JoiningHost,
  addresses: readonly string[],
  confirm: (chain: Chain, request: Request) => Promise<Chain> = (chain) => Promise.resolve(chain)
): Promise<MemberAnswer<Redeemed>> {
  const identity = { meshId: token.root, hostSeed: host.seed, networkKey: host.networkKey }
  return requestAsNonMember(identity, addresses, async (request) => {
    await assertCanJoinNetwork(token, host, request)
    const { chain, name } = await takeSlot(token, host, request)
    return { chain: await confirm(chain, request), name }
  })
}

async function assertCanJoinNetwork(token: Token, host: JoiningHost, request: Request): Promise<void> {
  const { network, signer, name } = host
  if (network === undefined) return
  const slot = preferredSlot(token, signer.publicKey, crypto)
  const joinRequest = encodeJoinRequest(token, signerOf(token.seed), signer.publicKey, slot, name)
  const question = { joinRequest, invitedTo: invitedNetwork(token) ?? undefined, ip: network.ip }
  const answer = decodeNetworkAnswer(await request(encodeNetworkQuestion(question)))
  if (answer instanceof ViolinError) throw answer
  if (answer !== null) await network.assertUsable(answer)
}

async function takeSlot(token: Token, host: JoiningHost, request: Request): Promise<Redeemed> {
  const { publicKey } = host.signer
  const signer = signerOf(token.seed)
  let slot = preferredSlot(token, publicKey, crypto)
  // If the slot is taken, the answer names a free one. So the number of slots limits the attempts.
  for (let attempt = 0; attempt <= token.invite.slots; attempt++) {
    const answer = decodeJoinAnswer(
      await request(encodeJoinRequest(token, signer, publicKey, slot, host.name))
    )
    if (answer.kind === 'refused') throw errorFrom(answer.error)
    if (answer.kind === 'granted') {
      const chain = verifyGrant(token, publicKey, answer.chain, crypto)
      if (chain instanceof ViolinError) throw chain
      return { chain, name: answer.name ?? host.name }
    }
    slot = answer.free
  }
  throw new ViolinError(
    'token-used-up',
    'other hosts took all slots of the invite',
    'ask an admin of the mesh for a new invite'
  )
}
