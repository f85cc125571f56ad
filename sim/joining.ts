/** Joining the mesh by an invite, and admitting other hosts. */
import { slotOf, verifyChain } from '#core/admission/chain.ts'
import {
  verifyGrant,
  answerJoinRequest,
  decodeJoinAnswer,
  encodeJoinAnswer,
  type JoinAnswer,
  preferredSlot,
  encodeJoinRequest
} from '#core/admission/join.ts'
import type { Token } from '#core/admission/token.ts'
import { ViolinError } from '#core/base/errors.ts'
import { JoinGrants } from '#core/records/joins/grants.ts'
import type { SignedRecord } from '#core/records/record.ts'
import { linkNewcomer } from './bootstrap.ts'
import type { Host, Joining, World } from './contract.ts'
import { signerFromSeed, virtualCrypto } from './keys.ts'

/** Retry interval and bound of a join request without answer. */
const joinRetryMs = 2_000
const maxJoinAttempts = 40

export class VirtualJoining implements Joining {
  name: string
  readonly #world: World
  readonly #host: Host
  readonly #grants = new JoinGrants()
  #token: Token | null = null

  constructor(world: World, host: Host) {
    this.#world = world
    this.#host = host
    this.name = `host-${host.index}`
  }

  join(token: Token, via: number): void {
    this.#token = token
    const { index } = this.#host
    const slot = preferredSlot(token, this.#host.signer.publicKey, virtualCrypto)
    this.#requestSlot(token, via, slot, maxJoinAttempts, () => this.#world.log('gave up joining', index))
  }

  #requestSlot(token: Token, via: number, slot: number, tries: number, gaveUp: () => void): void {
    if (this.#host.daemon.chain !== null || !this.#host.running) return
    if (tries === 0) return gaveUp()
    const { signer } = this.#host
    const { clock, random } = this.#world
    let answered = false
    clock.after(joinRetryMs * random.mesh.between(1, 1.5), () => {
      if (!answered) this.#requestSlot(token, this.#otherMember(via), slot, tries - 1, gaveUp)
    })
    const request = encodeJoinRequest(token, signerFromSeed(token.seed), signer.publicKey, slot, this.name)
    const member = this.#world.host(via)
    this.#host.daemon.connections.call(member, 'join', (reply) => {
      const bytes = (member.daemon.joining as VirtualJoining).#admit(request, this.#host)
      if (bytes === null) return
      reply(() => {
        if (answered || this.#host.daemon.chain !== null) return
        answered = true
        const answer = decodeJoinAnswer(bytes)
        if (answer.kind === 'slot-taken') this.#requestSlot(token, via, answer.free, tries - 1, gaveUp)
        else if (answer.kind === 'granted') this.#becomeMember(token, answer, via)
        else this.#world.log(`refused by ${via}: ${answer.error.code}`, this.#host.index)
      })
    })
  }

  #otherMember(via: number): number {
    const members = this.#world.members.filter((host) => host.index !== via && host.running)
    return members.length === 0 ? via : this.#world.random.mesh.pick(members).index
  }

  #admit(request: Uint8Array, from: Host): Uint8Array | null {
    const { daemon, wallNow } = this.#host
    const { chain, set } = daemon
    // This member has lost its own slot: the newcomer times out and tries another member.
    if (chain === null) return null
    const answer = answerJoinRequest(
      request,
      from.id,
      {
        chain,
        signer: this.#host.signer,
        chainOf: (host) => set.chainOf(host),
        usedSlots: (token) => new Map([...this.#grants.slots(token, wallNow), ...set.usedSlots(token)]),
        usedNames: (except) =>
          this.#grants.usedNames(
            set,
            Array.from(daemon.view.members.values(), ({ record }) => record),
            except,
            wallNow
          ),
        isRevoked: (target) => set.isRevoked(target)
      },
      wallNow,
      virtualCrypto
    )
    if (answer.kind === 'granted') {
      const granted = verifyChain(answer.chain, this.#world.root.publicKey, virtualCrypto)
      if (!('reason' in granted) && answer.name !== undefined) this.#grants.add(granted, answer.name, wallNow)
      this.#world.admitted.add(from.signer.publicKey)
    }
    return encodeJoinAnswer(answer)
  }

  #becomeMember(token: Token, granted: Extract<JoinAnswer, { kind: 'granted' }>, via: number): void {
    const chain = verifyGrant(token, this.#host.signer.publicKey, granted.chain, virtualCrypto)
    if (chain instanceof ViolinError) throw chain
    const { index, daemon } = this.#host
    daemon.chain = chain
    this.name = granted.name ?? this.name
    this.#world.emit({ kind: 'joined', host: index, at: via, slot: slotOf(chain)?.slot ?? -1 })
    linkNewcomer(this.#world, this.#host, via)
    daemon.publish()
    daemon.connections.refresh()
  }

  recordReceived(record: SignedRecord): void {
    const { daemon } = this.#host
    const own = daemon.chain === null ? null : slotOf(daemon.chain)
    if (own === null || record.kind !== 'host' || record.chain === null) return
    const other = slotOf(record.chain)
    if (other?.token !== own.token || other.slot !== own.slot) return
    const winner = daemon.set.slotClaims.winners.get(`${own.token} ${own.slot}`)
    if (winner === undefined || winner === this.#host.signer.publicKey || this.#token === null) return
    this.#world.emit({ kind: 'slot-lost', host: this.#host.index })
    daemon.chain = null
    daemon.connections.refresh()
    this.join(this.#token, this.#otherMember(-1))
  }
}
