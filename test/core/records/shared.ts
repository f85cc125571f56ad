/** Provides a VIOLIN whose hosts share and change it, each with its own set of records. */
import { issueFoundingChain } from '#core/admission/chain.ts'
import { never } from '#core/admission/never.ts'
import type { HostId, PublicKey } from '#core/base/ids.ts'
import type { ViolinBody } from '#core/records/format/bodies.ts'
import type { Grant, ShareRole } from '#core/records/format/sharing-body.ts'
import { type SignedRecord, signRecord, type ViolinRecord } from '#core/records/record.ts'
import type { RecordSet } from '#core/records/set.ts'
import { currentSharing, nextSharing } from '#core/records/sharing/access.ts'
import { grantTo } from '#core/records/sharing/consent.ts'
import { resolveRoles, signAnswer, signCreator, withRole } from '#core/records/sharing/grants.ts'
import { grantsBy } from '#core/records/sharing/leftovers.ts'
import { nextRoleHandover } from '#core/records/sharing/role-handover.ts'
import type { RoleHandoverBody } from '#core/records/format/role-handover-body.ts'
import { type ViolinView, viewRecords } from '#core/records/view.ts'
import type { Spec } from '#core/spec/spec.ts'
import { after, crypto, dayMs, founder, root, start, type TestHost } from '../admission/keys.ts'
import { emptySet, violinId } from './records.ts'

/** Returns the founder with a permanent membership. */
export function permanentAdmin(): Replica {
  const keys = founder()
  return new Replica({ ...keys, chain: issueFoundingChain(root, keys.signer.publicKey, never, crypto) })
}

export class Replica {
  readonly keys: TestHost
  readonly id: HostId
  readonly set: RecordSet = emptySet()

  constructor(keys: TestHost) {
    this.keys = keys
    this.id = keys.chain.host as HostId
  }

  get view(): ViolinView {
    return [...viewRecords(this.set, start).violins.values()][0] as ViolinView
  }

  get spec(): Spec {
    return this.view.spec as Spec
  }

  /** Receives all records of other hosts. */
  pull(...others: readonly Replica[]): this {
    for (const other of others) for (const { bytes } of other.set.all()) this.set.merge(bytes, start)
    return this
  }

  /** Signs any body. Throws if it is invalid. */
  sign(body: ViolinBody, version?: number): ViolinRecord {
    const { owner, ownerChain: chain } = this.keys
    const next = (this.set.get('violin', owner.publicKey, violinId(body.founding))?.version ?? 0) + 1
    const times = { version: version ?? next, issuedAt: start, expiresAt: after(300 * dayMs) }
    const record = signRecord({ kind: 'violin', body, chain, ...times }, root.publicKey, owner, crypto)
    this.set.merge(record.bytes, start)
    return record as ViolinRecord
  }

  /** Signs a change, whatever the role of this host. Null deletes the VIOLIN. */
  change(spec: Spec | null, grants?: readonly Grant[], version?: number): ViolinRecord {
    const { view } = this
    const { creator = signCreator(view.id, this.keys.signer), grants: current = [] } =
      view.sharing === null ? {} : currentSharing(view.sharing)
    const sharing = nextSharing(view, this.id, spec, { creator, grants: grants ?? current })
    const content = spec === null ? { spec, ended: { name: view.name, hosts: [] } } : { spec, ended: null }
    return this.sign({ founding: view.founding, ...content, sharing }, version)
  }

  /** Returns the grants with another role for a host; null: this host may not change it. */
  grantsWith(to: Replica, role: ShareRole | null): readonly Grant[] | null {
    const { id, founding, sharing } = this.view
    const founders = founding.owners
    const issuer = founders.includes(this.keys.owner.publicKey) ? this.keys.owner : this.keys.signer
    return withRole(
      { id, founders, roles: sharing?.roles ?? resolveRoles(founders, []) },
      issuer,
      to.id,
      role
    )
  }

  share(to: Replica, role: ShareRole | null): ViolinRecord {
    return this.change(this.spec, this.grantsWith(to, role) ?? [])
  }

  answer(accepts: boolean): ViolinRecord {
    const { view } = this
    const { founding, spec, ended } = view
    const sharing = currentSharing(view.sharing as NonNullable<ViolinView['sharing']>)
    const answer = signAnswer(view.id, grantTo(view, this.id) as Grant, this.keys.signer, accepts)
    return this.sign({
      founding,
      spec,
      ended,
      sharing: { ...sharing, grants: [...sharing.grants, answer] }
    } as ViolinBody)
  }

  /** Signs that only those grants of some keys count which a holder knows. Throws unless this host is an admin. */
  handOver({ view }: Replica, keys: readonly PublicKey[]): SignedRecord {
    const { signer, chain } = this.keys
    const former = this.set.get('role-handover', signer.publicKey, view.id)
    const body = nextRoleHandover(
      view.id,
      keys,
      grantsBy(view, keys),
      former === null ? [] : [former]
    ) as RoleHandoverBody
    const times = { version: (former?.version ?? 0) + 1, issuedAt: start, expiresAt: after(300 * dayMs) }
    const record = signRecord(
      { kind: 'role-handover', body, chain, ...times },
      root.publicKey,
      signer,
      crypto
    )
    this.set.merge(record.bytes, start)
    return record
  }

  copy(): ViolinRecord {
    const { founding, spec, ended, sharing } = this.view
    const shared = sharing === null ? {} : { sharing: currentSharing(sharing) }
    return this.sign({ founding, spec, ended, ...shared } as ViolinBody)
  }
}
