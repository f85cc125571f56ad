/**
 * Configures gossipsub for the mesh. Only this file uses members that its exported types lack.
 *
 * Gossipsub does not sign messages (StrictNoSign), because the published records are already signed. The hash of the
 * bytes is the message id, so that equal bytes from several hosts are one message.
 *
 * A member may be compromised. So everything that gossipsub stores about a peer is limited here: messages of
 * unknown topics, ids of any length, floods. Peers that send invalid messages are ignored for a while.
 */
import { performance } from 'node:perf_hooks'
import { TopicValidatorResult, gossipsub } from '@chainsafe/libp2p-gossipsub'
import { toString } from 'uint8arrays/to-string'
import { asError, ViolinError } from '#core/base/errors.ts'
import { announcedPeers, announcementRounds } from '#core/records/budget.ts'
import {
  freePenalties,
  gossipBurst,
  gossipBurstBytes,
  gossipBytesPerSecond,
  gossipPerSecond,
  maxConnections,
  maxGossipBytes,
  maxGossipPacketBytes,
  maxTopicBytesPerPeer,
  messageIdBytes,
  penaltyDecay
} from './bounds.ts'
import { hostIdOfPeer } from './peer.ts'
import { TokenBuckets } from './limits/token-bucket.ts'
import { throttledRegistrar } from './limits/throttle.ts'
import type {
  GossipSub,
  GossipSubComponents,
  GossipsubMessage,
  GossipsubOpts
} from '@chainsafe/libp2p-gossipsub'
import type { HostId } from '#core/base/ids.ts'
import type { Mesh, MeshOptions, Verdict } from './contract.ts'
import type { MembersOnly } from './membership/members-only.ts'

type Validate = Parameters<Mesh['subscribe']>[1]

/** Members that exist but are missing in the exported interface. */
interface GossipSubWithReports extends GossipSub {
  reportMessageValidationResult(msgId: string, source: string, verdict: TopicValidatorResult): void
  /** Outbound streams by peer. Messages to a peer without one are dropped. */
  readonly streamsOutbound: ReadonlyMap<string, unknown>
  readonly score: { addPenalty(peer: string, penalty: number, label: string): void }
}

const options: Partial<GossipsubOpts> = {
  globalSignaturePolicy: 'StrictNoSign',
  asyncValidation: true,
  allowPublishToZeroTopicPeers: true,
  ignoreDuplicatePublishError: true,
  runOnLimitedConnection: true,
  fallbackToFloodsub: false,
  Dlazy: announcedPeers,
  gossipFactor: 0,
  mcacheGossip: announcementRounds,
  maxInboundStreams: 2,
  maxOutboundStreams: 2,
  maxInboundDataLength: maxGossipPacketBytes,
  maxOutboundBufferSize: 2 * maxGossipPacketBytes,
  maxTopicBytesPerPeer: maxTopicBytesPerPeer,
  decodeRpcLimits: {
    maxSubscriptions: 512,
    maxMessages: 512,
    maxControlMessages: 512,
    maxIhaveMessageIDs: 5_000,
    maxIwantMessageIDs: 5_000,
    maxIdontwantMessageIDs: 512,
    maxPeerInfos: 16
  },
  scoreParams: {
    // No penalty for many members behind one address, which is normal in a lab or an office.
    IPColocationFactorWeight: 0,
    behaviourPenaltyThreshold: freePenalties,
    behaviourPenaltyDecay: penaltyDecay
  },
  // Maps all invalid ids to one: the ids of IDONTWANT are kept for five seconds, whatever their length.
  msgIdToStrFn: (id) => (id.length === messageIdBytes ? toString(id, 'base64') : '')
}

const verdicts: Record<Verdict, TopicValidatorResult> = {
  accept: TopicValidatorResult.Accept,
  ignore: TopicValidatorResult.Ignore,
  reject: TopicValidatorResult.Reject
}

/** Returns the libp2p service, restricted to members. */
export function gossipService(
  membersOnly: Pick<MembersOnly, 'registrar' | 'connectionManager'>
): (components: GossipSubComponents) => GossipSub {
  return ({ privateKey, peerId, peerStore, registrar, connectionManager, logger }) => {
    const subscribedTopics = new Set<string>()
    const byteBuckets = new TokenBuckets(gossipBurstBytes, gossipBytesPerSecond, maxConnections)
    const service = gossipsub({ ...options, dataTransform: topicFilter(subscribedTopics) })({
      privateKey,
      peerId,
      peerStore,
      logger,
      registrar: throttledRegistrar(membersOnly.registrar(registrar), byteBuckets),
      connectionManager: membersOnly.connectionManager(connectionManager)
    })
    topicsByService.set(service, subscribedTopics)
    return service
  }
}

/** Subscribed topics by service. The topic filter is created before the {@link Gossip}, which fills the set later. */
const topicsByService = new WeakMap<GossipSub, Set<string>>()

/**
 * Rejects messages of other topics early: gossipsub would keep them for five seconds before it checks for a
 * subscription.
 */
function topicFilter(subscribedTopics: ReadonlySet<string>): NonNullable<GossipsubOpts['dataTransform']> {
  return {
    inboundTransform(topic, data) {
      if (!subscribedTopics.has(topic)) throw new Error('message for a topic without a subscription')
      if (data.byteLength > maxGossipBytes) throw new Error('message too long')
      return data
    },
    outboundTransform: (_topic, data) => data
  }
}

export class Gossip {
  readonly #gossip: GossipSubWithReports
  readonly #log: MeshOptions['log']
  readonly #validators = new Map<string, Validate>()
  readonly #topics: Set<string>
  /** Rate limit for messages of each neighbour. */
  readonly #messageBuckets = new TokenBuckets(gossipBurst, gossipPerSecond, maxConnections)

  constructor(service: GossipSub, log: MeshOptions['log']) {
    this.#gossip = service as GossipSubWithReports
    this.#topics = topicsByService.get(service) ?? new Set()
    this.#log = log
    service.addEventListener('gossipsub:message', ({ detail }) => void this.#validateMessage(detail))
  }

  subscribe(topic: string, validate: Validate): void {
    this.#validators.set(topic, validate)
    this.#topics.add(topic)
    this.#gossip.subscribe(topic)
  }

  unsubscribe(topic: string): void {
    this.#validators.delete(topic)
    this.#topics.delete(topic)
    this.#gossip.unsubscribe(topic)
  }

  async publish(topic: string, bytes: Uint8Array): Promise<void> {
    if (bytes.byteLength > maxGossipBytes) {
      throw new ViolinError(
        'too-large',
        `a gossip message of ${bytes.byteLength} bytes`,
        'publish its hash instead'
      )
    }
    await this.#gossip.publish(topic, bytes)
  }

  /**
   * Returns the connected members that subscribe to the topic and can receive messages. A subscription may arrive before the
   * outbound stream to the peer is open.
   */
  subscribers(topic: string): readonly HostId[] {
    return this.#gossip
      .getSubscribers(topic)
      .filter((id) => this.#gossip.streamsOutbound.has(id.toString()))
      .map(hostIdOfPeer)
  }

  async #validateMessage({ msgId, propagationSource, msg }: GossipsubMessage): Promise<void> {
    const source = propagationSource.toString()
    const allowed = this.#messageBuckets.get(source).take(performance.now())
    const verdict = allowed
      ? await this.#verdict(msg.topic, msg.data, hostIdOfPeer(propagationSource))
      : 'ignore'
    if (!allowed || verdict === 'reject') this.#gossip.score.addPenalty(source, 1, verdict)
    this.#gossip.reportMessageValidationResult(msgId, source, verdicts[verdict])
  }

  async #verdict(topic: string, bytes: Uint8Array, from: HostId): Promise<Verdict> {
    const validate = this.#validators.get(topic)
    if (validate === undefined) return 'ignore'
    if (bytes.byteLength > maxGossipBytes) return 'reject'
    try {
      return await validate(bytes, from)
    } catch (error: unknown) {
      this.#log('validator failed', { topic, from, reason: asError(error).message })
      return 'ignore'
    }
  }
}
