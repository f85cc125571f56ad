/** Gives and withdraws the roles of hosts in a VIOLIN, and answers those of this host. */
import { ViolinError } from '#core/base/errors.ts'
import type { HostId, PublicKey } from '#core/base/ids.ts'
import { publicKeyOf } from '#core/admission/host-id.ts'
import { type Grant, maxSharedHosts, type ShareRole } from '#core/records/format/sharing-body.ts'
import { hostsOfOwner } from '#core/records/owners.ts'
import { grantedRole } from '#core/records/sharing/access.ts'
import { consentTo, grantTo, noConsent } from '#core/records/sharing/consent.ts'
import { includesRole, resolveRoles, withRole } from '#core/records/sharing/grants.ts'
import { describeLeftover, endedOwners, leftParts } from '#core/records/sharing/leftovers.ts'
import { isCreatorKey } from '#core/records/sharing/rights.ts'
import { grantedHosts } from '#core/records/sharing/shared-state.ts'
import type { ViolinView } from '#core/records/view.ts'
import type { Service } from '#api/contract.ts'
import type { Progress } from '#api/results.ts'
import type { HostParts } from '../peers/host-parts.ts'
import { ownerKeyFor } from '../peers/owner-keys.ts'
import { findMember } from '../peers/peers.ts'
import type { Violins } from '../status/violins.ts'
import type { DryRuns } from '../violins/dry-run/dry-runs.ts'
import type { ViolinEditor } from '../violins/editor.ts'
import type { Leftovers } from './leftovers.ts'
import type { SharedCopies } from './shared-copies.ts'

export interface SharingParts extends HostParts<'host' | 'records' | 'peers'> {
  readonly violins: Violins
  readonly changes: ViolinEditor
  readonly copies: SharedCopies
  readonly leftovers: Leftovers
  readonly dryRuns: DryRuns
}

export class Sharing {
  readonly #parts: SharingParts

  constructor(parts: SharingParts) {
    this.#parts = parts
  }

  /** Sets the role of a host; null withdraws it. Throws ViolinError. */
  async *share({
    name,
    host: hostName,
    role,
    purge = false
  }: Parameters<Service['share']>[0]): AsyncGenerator<Progress, void, void> {
    const { host: own, violins, changes, peers, dryRuns } = this.#parts
    if (role === null && [own.identity.id, own.identity.name].includes(hostName))
      return yield* this.answer({ name, accepts: false })
    const known = violins.findOwned(name)
    const to = this.#findHost(known, hostName, role)
    const called = peers.nameOf(to)
    if (grantedRole(known, to) === role) {
      if (role === null) yield* this.#reportLeftovers(known, known, to, purge)
      const text = `${called} ${role === null ? 'has no role' : `is already ${role}`} in ${known.name}`
      return yield { kind: 'done', text }
    }
    if (role === 'owner') for (const text of await dryRuns.ofOwner(known, to)) yield { kind: 'warning', text }
    // A change that arrives after the new grant is discarded, so fetch the changes first.
    if (includesRole(grantedRole(known, to), 'operator')) {
      for await (const _ of changes.distribute(known)) continue
      if (!peers.isConnected(to) && !peers.isFormerMember(to))
        yield {
          kind: 'warning',
          text: `the daemon of ${called} does not answer: changes that only it has are discarded`
        }
    }
    const { before, violin } = await changes.grant(known.id, (current) => this.#grants(current, to, role))
    yield* changes.distribute(violin, before)
    for (const host of grantedHosts(before.sharing))
      if (host !== to && grantedRole(violin, host) === null)
        yield {
          kind: 'warning',
          text: `${peers.nameOf(host)} loses its role, too, because it came from ${called}`
        }
    if (role === null) yield* this.#reportLeftovers(before, violin, to, purge)
    const needsAnswer = includesRole(role, 'operator')
    const answer = needsAnswer ? `; to make changes, it must run: ${violins.acceptCommand(violin)}` : ''
    yield {
      kind: 'done',
      text: `${called} ${role === null ? 'has no role' : `is ${role}`} in ${violin.name}${answer}`
    }
  }

  /** Names the devices, offers and routes of the hosts whose right ends with that of a host, or removes them. */
  async *#reportLeftovers(
    before: ViolinView,
    violin: ViolinView,
    to: HostId,
    purge: boolean
  ): AsyncGenerator<Progress, void, void> {
    const { peers, leftovers, records } = this.#parts
    const isRevokedCreator =
      to === before.sharing?.creator.host && !isCreatorKey(before, records.view, before.owner)
    const keys = [publicKeyOf(to) as PublicKey, ...(isRevokedCreator ? [before.owner] : [])]
    const hosts = endedOwners(before, records.view, { hosts: [to], keys }).filter(
      (host) => leftParts(violin, [host]).length > 0
    )
    if (purge && hosts.length > 0) yield* leftovers.removeParts(violin, hosts)
    for (const host of hosts) {
      const called = peers.nameOf(host)
      const parts = leftParts(violin, [host]).map((one) => describeLeftover(one, (id) => peers.nameOf(id)))
      yield purge
        ? { kind: 'step', text: `removed what came from ${called}: ${parts.join(', ')}` }
        : {
            kind: 'warning',
            text: `what came from ${called} stays: ${parts.join(', ')}; to remove it: violin share ${violin.name} --with ${called} --withdraw --purge`
          }
    }
  }

  /** Accepts or declines the role of this host. Throws ViolinError. */
  async *answer({
    name,
    accepts
  }: Parameters<Service['answerRole']>[0]): AsyncGenerator<Progress, void, void> {
    const { host, violins, records, peers, copies } = this.#parts
    const violin = violins.find(name)
    const fullName = violins.fullName(violin)
    const grant = grantTo(violin, host.identity.id)
    if (violins.isCreator(violin))
      throw new ViolinError(
        'refused',
        `this host has the key that created ${violin.name}, and stays its owner`,
        `write NAME@OWNER for the VIOLIN of another host, or delete this one: violin down ${violin.name}`
      )
    if (accepts) violins.assertRole(violin, 'viewer')
    if (grant?.role == null) return yield { kind: 'done', text: `this host has no role in ${fullName}` }
    await records.consents.set(
      violin.id,
      accepts ? consentTo(grant) : { ...noConsent, declined: grant.serial }
    )
    yield* await copies.publishAnswer(violin)
    const isOut = (one: HostId): boolean => one === host.identity.id || peers.isRevoked(one)
    if (!accepts && violins.actingOwners(violin).every(isOut))
      yield { kind: 'warning', text: `${fullName} ends, because it has no other owner` }
    yield { kind: 'done', text: `this host ${accepts ? `is ${grant.role}` : 'has no role'} in ${fullName}` }
  }

  /** Accepts a pending role if a change names its VIOLIN as NAME@OWNER or by its id, and the role permits the change. */
  acceptIfNamed(text: string, needed: ShareRole): void {
    const { host, violins, records } = this.#parts
    let violin: ViolinView
    try {
      violin = violins.find(text)
    } catch {
      // The change reports that.
      return
    }
    const role = violins.roleIn(violin)
    if (text === violin.name || !violins.needsConsent(violin, needed) || !includesRole(role, needed)) return
    // The change fails, too, if nothing can be stored.
    records.consents.set(violin.id, consentTo(grantTo(violin, host.identity.id))).catch(() => undefined)
  }

  /** Finds a member, or a former member that still has a role or has created the VIOLIN. */
  #findHost(violin: ViolinView, nameOrId: string, role: ShareRole | null): HostId {
    const { peers, records } = this.#parts
    const { sharing } = violin
    const former = (sharing === null ? [] : [...sharing.roles.grants.keys(), sharing.creator.host]).find(
      (host) => peers.isFormerMember(host) && [host, peers.nameOf(host)].includes(nameOrId)
    )
    const to = (role === null ? former : undefined) ?? findMember(nameOrId, records).id
    const hasKey = hostsOfOwner(records.set.tree('hosts'), violin.owner).includes(to)
    const isCreator =
      (hasKey || to === violin.ownerHost) &&
      !peers.isRevoked(to) &&
      isCreatorKey(violin, records.view, violin.owner)
    if (isCreator && (role !== null || grantedRole(violin, to) === null))
      throw new ViolinError(
        'refused',
        `${peers.nameOf(to)} has the key that created ${violin.name}, and stays its owner`,
        'choose another host; only `violin revoke` removes that one'
      )
    if (role !== null && peers.isFormerMember(to))
      throw new ViolinError('unknown-host', `${peers.nameOf(to)} is no longer a member`, 'see `violin hosts`')
    return to
  }

  #grants(violin: ViolinView, to: HostId, role: ShareRole | null): readonly Grant[] {
    const { host, peers } = this.#parts
    const founders = violin.founding.owners
    const roles = violin.sharing?.roles ?? resolveRoles(founders, [])
    if (!roles.grants.has(to) && roles.grants.size >= maxSharedHosts)
      throw new ViolinError(
        'refused',
        `${violin.name} was already shared with ${maxSharedHosts} hosts`,
        'create the VIOLIN again, which forgets withdrawn roles (docs/reference/limits.md)'
      )
    const issuer = ownerKeyFor(host.ownerKeys, violin)?.signer ?? host.identity.host
    const grants = withRole({ id: violin.id, founders, roles }, issuer, to, role)
    if (grants !== null) return grants
    const seniors = violin.ownerHosts.slice(0, violin.ownerHosts.indexOf(to))
    throw new ViolinError(
      'not-owner',
      `only an earlier owner of ${violin.name} can change the role of ${peers.nameOf(to)}`,
      `run the command on ${seniors.map((one) => peers.nameOf(one)).join(' or ')}`
    )
  }
}
