/** Revokes hosts and owner keys permanently, in the whole mesh. */
import { type Chain, hasAncestor } from '#core/admission/chain.ts'
import { hostIdOf, publicKeyOf } from '#core/admission/host-id.ts'
import { ViolinError, errorData } from '#core/base/errors.ts'
import type { HostId, PublicKey, Signer } from '#core/base/ids.ts'
import type { Log } from '#core/base/log.ts'
import { type RecordDraft, signRecord } from '#core/records/record.ts'
import { revocationEnd } from '#core/records/renewal.ts'
import type { Revoked } from '#api/results.ts'
import { crypto, signerOf } from '../local/crypto.ts'
import type { EventLog } from '../events/event-log.ts'
import { loadRootSeed } from '../local/identity.ts'
import type { Records } from '../records/records.ts'
import type { Host } from '../peers/host.ts'
import type { JoinServer } from './join-server.ts'
import type { KnownJoins } from './known-joins.ts'
import { findMember } from '../peers/peers.ts'

interface Revocation {
  readonly draft: RecordDraft
  readonly signer: Signer
}

interface RevocationTarget {
  readonly key: PublicKey
  /** Null: this host does not know the chain. */
  readonly chain: Chain | null
  /** Name of the target in error messages. */
  readonly name: string
  /** Whether to revoke also every host that was admitted through this key. */
  readonly andBelow: boolean
  /** The chain that determines which hosts may revoke the key; default: `chain`. */
  readonly authority?: Chain | null
}

export interface RevocationsParts {
  readonly dir: string
  readonly host: Host
  readonly records: Records
  readonly joinServer: Pick<JoinServer, 'grantedChain'>
  readonly knownJoins: KnownJoins
  readonly eventLog: EventLog
  readonly log: Log
}

export class Revocations {
  readonly #parts: RevocationsParts

  constructor(parts: RevocationsParts) {
    this.#parts = parts
    parts.records.onChange((changed) => {
      if (changed.some(({ kind }) => kind === 'revocation')) void this.#revokeRenewed()
    })
  }

  /**
   * Revokes a host. Signs with this host's key if this host admitted the other one, directly or through others, or
   * renewed its membership. Otherwise signs with the root key if this host has it. An unknown host id can be revoked,
   * too (`isKnown` is false): members reject that host once its chain shows that the signer admitted it. `andBelow`
   * also revokes every host that was admitted through the revoked one. The result lists in `others` all members that
   * are revoked with it: those admitted through it, and those whose join it countersigned. With `dryRun`, nothing is
   * revoked. Throws ViolinError.
   */
  async revoke(nameOrId: string, andBelow = false, dryRun = false): Promise<Revoked> {
    const { host, records, joinServer, eventLog } = this.#parts
    const { id, name } = this.#find(nameOrId)
    if (id === host.identity.id)
      throw new ViolinError('refused', 'a host cannot revoke itself', 'use `violin leave`')
    const key = publicKeyOf(id) as PublicKey
    const chain = records.membership.chainOf(key) ?? joinServer.grantedChain(key)
    const revocation = await this.#draft({ key, chain, name, andBelow })
    const others = this.#revokedMembers(revocation).filter((one) => one.id !== id)
    const revoked = { id, name, isKnown: chain !== null, others }
    if (dryRun) return revoked
    await records.publish(revocation.draft, revocation.signer)
    eventLog.add('revoked', null, describeRevocation(revoked, andBelow))
    return revoked
  }

  /**
   * Revokes an owner key; `hosts` are the hosts that have the key. The signer is this host if it admitted one of them,
   * or else the root key. Returns whether this host knows a VIOLIN of the owner; if not, members reject the key once
   * they see its chain. Throws ViolinError.
   */
  async revokeOwner(owner: PublicKey, hosts: readonly HostId[], name: string): Promise<boolean> {
    const { records, eventLog } = this.#parts
    const { set, membership } = records
    const chain =
      set
        .violins()
        .map((violin) => set.get('violin', owner, violin)?.chain ?? null)
        .find((one) => one !== null) ?? null
    const hostChain = hosts
      .map((host) => membership.chainOf(publicKeyOf(host) as PublicKey))
      .find((one) => one !== null)
    if (chain === null && hostChain === undefined)
      throw new ViolinError(
        'unknown-violin',
        `this host knows no host and no VIOLIN of ${owner}`,
        'run this on a host that runs one of them, or revoke its host: violin revoke HOST'
      )
    const { draft, signer } = await this.#draft({
      key: owner,
      chain,
      name: `the host of ${name}`,
      andBelow: false,
      authority: chain ?? hostChain ?? null
    })
    await records.publish(draft, signer)
    eventLog.add('owner-revoked', null, `${name} was revoked`)
    return chain !== null
  }

  #find(nameOrId: string): { readonly id: HostId; readonly name: string } {
    const { records } = this.#parts
    const isUnlistedId = publicKeyOf(nameOrId) !== null && !records.view.members.has(nameOrId as HostId)
    return isUnlistedId ? { id: nameOrId as HostId, name: nameOrId } : findMember(nameOrId, records)
  }

  /** Returns the members whose records a revocation removes. */
  #revokedMembers({ draft, signer }: Revocation): { readonly id: HostId; readonly name: string }[] {
    const { set, now } = this.#parts.records
    const next = set.fork()
    const merged = next.merge(signRecord(draft, set.root, signer, crypto).bytes, now)
    const removed = merged.verdict === 'accepted' ? merged.removed : []
    const renewed = this.#parts.knownJoins.revokedJoins(next)
    return [...removed, ...renewed.map(({ subject }) => set.get('host', subject, ''))].flatMap((one) =>
      one?.kind === 'host' ? [{ id: one.body.host, name: one.body.name }] : []
    )
  }

  /**
   * Revokes hosts whose membership this host renewed, once the membership with which they joined is revoked. Otherwise,
   * a renewal would protect hosts that a revoked host admitted.
   */
  async #revokeRenewed(): Promise<void> {
    const { records, knownJoins, log } = this.#parts
    for (const chain of knownJoins.revokedJoins(records.set)) {
      const host = hostIdOf(chain.subject)
      const andBelow = records.set.revocationOf(chain)?.body.andBelow === true
      try {
        await knownJoins.forget(chain.subject)
        await this.revoke(host, andBelow)
      } catch (error: unknown) {
        log.warn('host not revoked with the one that admitted it', {
          host,
          reason: errorData(error).message
        })
      }
    }
  }

  async #draft({ key, chain, name, andBelow, authority = chain }: RevocationTarget): Promise<Revocation> {
    const { host, records } = this.#parts
    const signer = await this.#signer(authority, name)
    const { now } = records
    // If an earlier revocation included the hosts below, the new one includes them, too.
    const existing = records.set.get('revocation', signer.publicKey, key)
    const draft: RecordDraft = {
      kind: 'revocation',
      version: records.nextVersion('revocation', signer.publicKey, key),
      issuedAt: now,
      expiresAt: revocationEnd(chain, now),
      body: { key, andBelow: andBelow || existing?.body.andBelow === true, target: chain?.links ?? [] },
      chain: signer === host.identity.host ? host.chain : null
    }
    return { draft, signer }
  }

  /**
   * Returns the key that may sign a revocation: this host's key if it is in the chain above the target, otherwise the
   * root key.
   */
  async #signer(chain: Chain | null, name: string): Promise<Signer> {
    const { dir, host } = this.#parts
    const hostSigner = host.identity.host
    if (chain !== null && hasAncestor(chain, hostSigner.publicKey)) return hostSigner
    const seed = await loadRootSeed(dir)
    if (seed !== null) return signerOf(seed)
    // This host may have admitted the unknown host.
    if (chain === null && host.chain.role === 'admin') return hostSigner
    throw new ViolinError(
      'refused',
      `this host did not admit ${name}, and the root key is not here`,
      'run this on the host that invited it, or put the root key back for this command'
    )
  }
}

function describeRevocation({ id, name, isKnown, others }: Revoked, andBelow: boolean): string {
  const host = name === id ? id : `${name} (${id})`
  const scope = andBelow ? ', with every host that it admitted' : ''
  const unknown = isKnown ? '' : '; it is not known here: members reject it if this host admitted it'
  const along =
    others.length === 0 ? '' : `; also revoked: ${others.map((one) => `${one.name} (${one.id})`).join(', ')}`
  return `${host} was revoked${scope}${unknown}${along}`
}
