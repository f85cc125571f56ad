/**
 * Keeps this host in the mesh if another host wins its slot of the invite, by redeeming a free slot of the same invite.
 */
import { slotOf } from '#core/admission/chain.ts'
import { type SlotAction, nextSlotAction } from '#core/admission/slot.ts'
import { type Token, parseToken } from '#core/admission/token.ts'
import { ViolinError, errorData } from '#core/base/errors.ts'
import type { Log } from '#core/base/log.ts'
import { shuffled } from '#mesh/connections/redial.ts'
import { crypto, publicKeyOfSeed } from '../local/crypto.ts'
import type { HostParts } from '../peers/host-parts.ts'
import { localMembership } from '../peers/host.ts'
import { dropInvite, loadInvite } from '../local/identity.ts'
import { redeemInvite } from './join-client.ts'

/** Maximum number of addresses at which to request a slot, one after another. */
const maxAsked = 16

export class SlotRecovery {
  readonly #parts: SlotRecoveryParts
  #token: Token | null = null
  #checking: Promise<void> | null = null
  #isReported = false

  private constructor(parts: SlotRecoveryParts) {
    this.#parts = parts
    parts.records.onChange((changed) => {
      if (changed.some(({ kind }) => kind === 'host' || kind === 'revocation')) void this.check(false)
    })
  }

  /** Loads the invite that was stored when this host joined, if any. */
  static async load(parts: SlotRecoveryParts): Promise<SlotRecovery> {
    const recovery = new SlotRecovery(parts)
    const text = await loadInvite(parts.dir)
    const token = text === null ? null : parseToken(text, crypto, publicKeyOfSeed)
    recovery.#token = token instanceof ViolinError ? null : token
    return recovery
  }

  /**
   * Checks whether this host still has its slot, and requests another one if necessary. Only one check runs at a time.
   * `shunned`: no member accepts this host's membership.
   */
  check(shunned: boolean): Promise<void> {
    this.#checking ??= this.#check(shunned)
      .catch((error: unknown) => this.#parts.log.debug('no other slot', { reason: errorData(error).message }))
      .finally(() => (this.#checking = null))
    return this.#checking
  }

  async #check(shunned: boolean): Promise<void> {
    const { records, dir } = this.#parts
    const token = this.#token
    if (this.#step(shunned) === 'request-slot') await this.#takeFreeSlot(token as Token)
    else if (token !== null && token.invite.redeemBy <= records.now) {
      this.#token = null
      await dropInvite(dir)
    }
    // Check again, because the invite may have had no free slot.
    if (this.#step(shunned) === 'report-loss') this.#reportLoss()
    else this.#isReported = false
  }

  #step(shunned: boolean): SlotAction {
    const { records, host } = this.#parts
    const membership = localMembership(host, records)
    const status = { displaced: membership === 'displaced', revoked: membership === 'revoked', shunned }
    return nextSlotAction(this.#token?.invite ?? null, status, records.now)
  }

  /** Warns that this host is no longer a member, and stops dialling. */
  #reportLoss(): void {
    if (this.#isReported) return
    this.#isReported = true
    const text =
      'another host holds the invite slot of this host; ask for a new invite and join in a new folder'
    this.#parts.eventLog.add('displaced', null, text)
    this.#parts.mesh.stopDialling()
  }

  async #takeFreeSlot(token: Token): Promise<void> {
    const { host, records, dir, eventLog, mesh, onMembershipChanged } = this.#parts
    const { identity } = host
    const memberAddresses = shuffled([...records.view.members.values()])
      .filter((member) => member.host !== identity.id && !member.body.left)
      .flatMap((member) =>
        member.body.addresses.map((address) => `${address.replace(/\/p2p\/[^/]+$/, '')}/p2p/${member.host}`)
      )
    const self = {
      seed: identity.hostSeed,
      signer: identity.host,
      name: identity.name,
      networkKey: identity.networkKey
    }
    const addresses = [...new Set([...memberAddresses, ...token.addresses])].slice(0, maxAsked)
    try {
      const { chain } = (await redeemInvite(token, self, addresses)).answer
      // The member granted the same slot that this host has lost.
      if (slotOf(chain)?.slot === slotOf(host.chain)?.slot) return
      await host.setMembership(chain)
    } catch (error: unknown) {
      if (!(error instanceof ViolinError) || !/^(token-|revoked$)/.test(error.code)) throw error
      this.#token = null
      await dropInvite(dir)
      return
    }
    eventLog.add(
      'another-slot',
      null,
      'another host holds the former invite slot of this host, which took the next free one'
    )
    await onMembershipChanged()
    await mesh.presentMembership()
  }
}

interface SlotRecoveryParts extends HostParts<'dir' | 'host' | 'records' | 'mesh' | 'eventLog'> {
  /** Prints a warning on the terminal of the daemon. */
  readonly log: Log
  /** Called when the new chain is in use, to publish this host's records under it. */
  readonly onMembershipChanged: () => Promise<unknown>
}
