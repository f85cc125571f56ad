/**
 * A shared VIOLIN whose owners grant and withdraw roles, also in partitions. The keys of revoked owners keep signing, and
 * a hostile member carries their grants.
 */
import { issueOwnerChain } from '#core/admission/chain.ts'
import type { Signer, ViolinId, WallTime } from '#core/base/ids.ts'
import { type Grant, type ShareRole, shareRoles } from '#core/records/format/sharing-body.ts'
import { maxLifetimeMs } from '#core/records/record.ts'
import type { RecordSet } from '#core/records/set.ts'
import { currentSharing, grantedRole, needsCopy, nextSharing } from '#core/records/sharing/access.ts'
import { resolveRoles, signCreator, withRole } from '#core/records/sharing/grants.ts'
import { grantsBy } from '#core/records/sharing/leftovers.ts'
import { may } from '#core/records/sharing/rights.ts'
import { nextRoleHandover } from '#core/records/sharing/role-handover.ts'
import { type ViolinView, viewRecords } from '#core/records/view.ts'
import type { Spec } from '#core/spec/spec.ts'
import { signerNamed, virtualCrypto } from '../keys.ts'
import type { Random } from '../random.ts'
import { signViolin } from './admins.ts'
import type { Host, Mesh } from './mesh.ts'

export interface Cast {
  /** The first one creates the VIOLIN. An admin can revoke any of them. */
  readonly members: readonly Host[]
  /** An owner that is never revoked, and whose role no honest host changes. */
  readonly keeper: Host
  /** No honest host gives it a role. */
  readonly accomplice: Host
}

export class SharedViolin {
  /** Grants that revoked keys have signed. */
  forged = 0
  readonly #mesh: Mesh
  readonly #cast: Cast
  readonly #random: Random
  readonly #id: ViolinId
  /** Revoked owners, each with the state that it knew. */
  readonly #stolen = new Map<Host, ViolinView>()

  constructor(mesh: Mesh, cast: Cast, random: Random) {
    const creator = cast.members[0] as Host
    this.#mesh = mesh
    this.#cast = cast
    this.#random = random
    this.#id = signViolin(mesh, creator, creator.name, 1)
    this.#share(creator, cast.keeper, 'owner')
    this.#copyIfDue(cast.keeper)
  }

  /** Returns the members that are owners by some records. */
  ownersIn(set: RecordSet): readonly Host[] {
    return this.#cast.members.filter((host) => this.#isOwner(host, set))
  }

  /** Lets the running owners change roles, and the stolen keys take the VIOLIN over. */
  step(): void {
    const { members, keeper } = this.#cast
    const running = [...members, keeper].filter((host) => host.offUntil <= this.#mesh.day)
    for (const host of running) {
      const to = this.#random.pick(members.filter((one) => one !== host))
      const mayGrant = this.#isOwner(host, host.set) && this.#mesh.admits(host.set, to) && to !== members[0]
      if (mayGrant) this.#share(host, to, this.#random.pick([...shareRoles, null]))
    }
    for (const [thief, known] of this.#stolen) this.#forge(thief, known)
    for (const host of running) this.#copyIfDue(host)
  }

  /** Does what `violin revoke` does before it revokes a host. `fixesGrants` false: the admin omits the handover. */
  beforeRevocation(admin: Host, target: Host, fixesGrants: boolean): void {
    const view = this.#viewOf(admin.set)
    if (view === undefined || !this.#isOwner(target, admin.set)) return
    this.#stolen.set(target, view)
    const keys = this.#keysOf(target)
    const former = admin.set.get('role-handover', admin.signer.publicKey, this.#id)
    const body = nextRoleHandover(this.#id, keys, grantsBy(view, keys), former === null ? [] : [former])
    if (body === null || !fixesGrants) return
    const header = { version: (former?.version ?? 0) + 1, ...this.#times('role-handover') }
    this.#mesh.publish(
      admin.set,
      { kind: 'role-handover', ...header, body, chain: admin.chain },
      admin.signer
    )
  }

  /** Returns a violation in the records of the admin that has revoked; null: there is none. */
  check(set: RecordSet): string | null {
    const { keeper, accomplice } = this.#cast
    const view = this.#viewOf(set)
    if (view === undefined) return 'the shared VIOLIN has ended'
    if (grantedRole(view, accomplice.id) !== null) return `a revoked key has given ${accomplice.name} a role`
    if (!this.#isOwner(keeper, set)) return `${keeper.name} has lost its role`
    const thief = [...this.#stolen.keys()].find((host) => this.#isOwner(host, set))
    return thief === undefined ? null : `the revoked ${thief.name} is an owner`
  }

  #forge(thief: Host, known: ViolinView): void {
    const { keeper, accomplice } = this.#cast
    // An owner that does not know the revocation yet obeys a withdrawal for good (docs/reference/threat-model.md).
    const withdrawal = this.#mesh.admits(accomplice.set, thief)
      ? null
      : this.#grants(known, thief, keeper, null)
    const lists = [this.#grants(known, thief, accomplice, 'owner'), withdrawal].filter(
      (list) => list !== null
    )
    const forged = lists.flat().filter(({ by }) => this.#keysOf(thief).includes(by))
    const view = this.#viewOf(accomplice.set)
    if (view?.sharing == null) return
    const grants = union(currentSharing(view.sharing).grants, forged)
    // No host accepts a record whose own grants give its signer nothing.
    if (!resolveRoles(view.founding.owners, grants).grants.has(accomplice.id)) return
    this.forged += lists.length
    this.#sign(accomplice, view, grants)
  }

  #viewOf(set: RecordSet): ViolinView | undefined {
    return viewRecords(set, this.#mesh.now).violins.get(this.#id)
  }

  #isOwner(host: Host, set: RecordSet): boolean {
    const mesh = viewRecords(set, this.#mesh.now)
    const view = mesh.violins.get(this.#id)
    return (
      view !== undefined && may(view, mesh, { host: host.id, keys: [ownerKeyOf(host).publicKey] }, 'owner')
    )
  }

  #keysOf(host: Host): Grant['by'][] {
    return [host.signer.publicKey, ownerKeyOf(host).publicKey]
  }

  #share(host: Host, to: Host, role: ShareRole | null): void {
    const view = this.#viewOf(host.set) as ViolinView
    const grants = this.#grants(view, host, to, role)
    if (grants !== null) this.#sign(host, view, grants)
  }

  /** Returns the grants with another role for a host; null: `by` may not change it. */
  #grants(view: ViolinView, by: Host, to: Host, role: ShareRole | null): readonly Grant[] | null {
    const founders = view.founding.owners
    const roles = view.sharing?.roles ?? resolveRoles(founders, [])
    const issuer = by === this.#cast.members[0] ? ownerKeyOf(by) : by.signer
    return withRole({ id: this.#id, founders, roles }, issuer, to.id, role)
  }

  #copyIfDue(host: Host): void {
    const view = this.#viewOf(host.set)
    if (view === undefined) return
    if (needsCopy(view, host.id, ownerKeyOf(host).publicKey, this.#isOwner(host, host.set)))
      this.#sign(host, view, null)
  }

  /** Signs a version with other grants; null: a copy of the current state. */
  #sign(host: Host, view: ViolinView, grants: readonly Grant[] | null): void {
    const signer = ownerKeyOf(host)
    const spec = view.spec as Spec
    const creator = view.sharing?.creator ?? signCreator(this.#id, host.signer)
    const sharing =
      grants === null && view.sharing !== null
        ? currentSharing(view.sharing)
        : nextSharing(view, host.id, spec, { creator, grants: grants ?? [] })
    const chain = issueOwnerChain(host.chain, host.signer, signer.publicKey, host.chain.endsAt, virtualCrypto)
    const version = (host.set.get('violin', signer.publicKey, this.#id)?.version ?? 0) + 1
    const body = { founding: view.founding, spec, ended: null, sharing }
    this.#mesh.publish(host.set, { kind: 'violin', version, ...this.#times('violin'), body, chain }, signer)
  }

  #times(kind: 'violin' | 'role-handover'): { issuedAt: WallTime; expiresAt: WallTime } {
    const { now } = this.#mesh
    return { issuedAt: now, expiresAt: (now + maxLifetimeMs[kind]) as WallTime }
  }
}

function ownerKeyOf({ name }: Host): Signer {
  return signerNamed(`owner ${name}`)
}

/** Returns the grants of both lists. A later one replaces that of the same issuer for the same host. */
function union(earlier: readonly Grant[], later: readonly Grant[]): Grant[] {
  const all = [...earlier, ...later.toSorted((a, b) => a.serial - b.serial)]
  return [...new Map(all.map((grant) => [`${grant.by} ${grant.to}`, grant])).values()]
}
