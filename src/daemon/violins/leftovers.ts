/** Ends the rights of revoked hosts and keys in shared VIOLINs, and lists or removes what they leave behind. */
import * as z from 'zod'
import { publicKeyOf } from '#core/admission/host-id.ts'
import { isPermanentAdmin } from '#core/admission/promotion.ts'
import { errorData, ViolinError } from '#core/base/errors.ts'
import type { HostId, PublicKey, WallTime } from '#core/base/ids.ts'
import { listFirst } from '#core/base/list-first.ts'
import { announcedOwners } from '#core/records/format/bodies.ts'
import { maxLifetimeMs } from '#core/records/record.ts'
import {
  describeLeftover,
  type Leaving,
  leftParts,
  withoutLeftover
} from '#core/records/sharing/leftovers.ts'
import { nextRoleHandover } from '#core/records/sharing/role-handover.ts'
import type { ViolinView } from '#core/records/view.ts'
import type { LeftBehind, Progress } from '#api/results.ts'
import type { Mesh } from '#mesh/contract.ts'
import { answerTimeout } from '#mesh/limits/answer-timeout.ts'
import { jsonProtocol } from '../local/wire.ts'
import type { Host } from '../peers/host.ts'
import type { Peers } from '../peers/peers.ts'
import type { Records } from '../records/records.ts'
import type { Violins } from '../status/violins.ts'
import type { ViolinEditor } from './editor.ts'
import { type Finding, type Findings, LeftoverReports } from './leftover-reports.ts'

const sendTimeoutMs = 5_000
/** Hosts that a warning names. */
const maxNamed = 5

const protocol = jsonProtocol('role-handover', z.strictObject({ record: z.base64() }), z.strictObject({}))

interface Parts {
  readonly host: Host
  readonly records: Records
  readonly peers: Peers
  readonly mesh: Mesh
  readonly violins: Violins
  readonly changes: ViolinEditor
}

/** The state before a revocation. Grants that its keys sign later do not count. */
export interface Survey extends Findings {
  readonly leaving: Leaving
}

export class Leftovers {
  readonly #parts: Parts
  readonly #reports: LeftoverReports

  constructor(parts: Parts) {
    this.#parts = parts
    this.#reports = new LeftoverReports(parts)
    protocol.serve(parts.mesh, async ({ record }) => {
      await this.#store(Buffer.from(record, 'base64'))
      return {}
    })
  }

  /** Surveys some hosts, with the owner keys that no other member has. */
  surveyHosts(hosts: readonly HostId[]): Promise<Survey> {
    const { set, former, membership } = this.#parts.records
    const others = membership.hostRecords().filter(({ body }) => !hosts.includes(body.host) && !body.left)
    const keptKeys = new Set(others.flatMap(({ body }) => announcedOwners(body).map(({ key }) => key)))
    const hostKeys = hosts.map((host) => publicKeyOf(host) as PublicKey)
    const ownerKeys = hostKeys
      .flatMap((key) => set.get('host', key, '') ?? former.hostOf(key) ?? [])
      .flatMap(({ body }) => announcedOwners(body).map(({ key }) => key))
      .filter((key) => !keptKeys.has(key))
    return this.#survey({ hosts, keys: [...new Set([...hostKeys, ...ownerKeys])] })
  }

  /** Surveys an owner key, with the hosts whose own key it is. */
  surveyOwner(key: PublicKey): Promise<Survey> {
    const members = [...this.#parts.records.view.members.values()].filter(
      ({ body }) => body.owner?.key === key
    )
    return this.#survey({
      hosts: members.map(({ host }) => host),
      keys: [key, ...members.map((one) => one.key)]
    })
  }

  async #survey(leaving: Leaving): Promise<Survey> {
    return { ...(await this.#reports.collect(leaving)), leaving }
  }

  describe({ violins, silent }: Survey): { readonly leftBehind: LeftBehind[]; readonly warnings: string[] } {
    const nameOf = (host: HostId): string => this.#parts.peers.nameOf(host)
    const leftBehind = violins.flatMap(({ id, name, leftovers }) =>
      leftovers.map((one) => ({ violin: name, id, kind: one.kind, text: describeLeftover(one, nameOf) }))
    )
    const names = listFirst(silent.map(nameOf), maxNamed)
    const warning = `shared VIOLINs that only ${names} can report are not covered; repeat this when they are on, and have release 0.4.0`
    return { leftBehind, warnings: silent.length === 0 ? [] : [warning] }
  }

  /** Fixes the grants of the revoked keys. `purge`: none of them stays, and no other leftover. Returns warnings. */
  async settle({ violins, leaving }: Survey, purge: boolean): Promise<string[]> {
    const warnings = violins.map(async (finding) => {
      try {
        await this.#handOver(finding, leaving, purge)
        if (purge) await this.#purge(finding, leaving)
        return []
      } catch (error: unknown) {
        const { message, remedy } = errorData(error)
        return [`${finding.name}: ${message}; ${remedy}`]
      }
    })
    return (await Promise.all(warnings)).flat()
  }

  /** Removes the devices, offers and routes that came from some hosts. Throws ViolinError. */
  async *removeParts(before: ViolinView, hosts: readonly HostId[]): AsyncGenerator<Progress, void, void> {
    const { changes } = this.#parts
    const violin = await changes.change(before.id, (spec, now) =>
      leftParts(now, hosts).reduce(withoutLeftover, spec)
    )
    yield* changes.distribute(violin, before)
  }

  /** Without the roles that its creator gave, a VIOLIN ends. Throws ViolinError if something stays. */
  async #purge({ id, name, leftovers, issuers }: Finding, { hosts }: Leaving): Promise<void> {
    const { records, violins, peers } = this.#parts
    const violin = records.view.violins.get(id)
    const isCreator = leftovers.some(({ kind }) => kind === 'violin')
    if (violin !== undefined && violins.isMine(violin))
      for await (const _ of this.removeParts(violin, hosts)) continue
    else if (!isCreator && leftovers.some(({ kind }) => kind !== 'role'))
      throw new ViolinError(
        'not-owner',
        'only an owner can remove its devices, offers and routes',
        `run there: violin share ${name} --with ${peers.nameOf(hosts[0] as HostId)} --withdraw --purge`
      )
    if (isCreator && issuers.length === 0)
      throw new ViolinError(
        'refused',
        'it continues, because another host has the key that created it',
        'delete it there, or revoke that host, too'
      )
  }

  /** Signs which grants stay, and takes over the handovers that a revoked admin has signed. Throws ViolinError. */
  async #handOver(finding: Finding, leaving: Leaving, purge: boolean): Promise<void> {
    const { host, records, mesh } = this.#parts
    const { id, issuers, grants, holders } = finding
    const own = finding.handovers.filter(({ author }) => author === host.chain.subject)
    const former = [...own, ...finding.handovers.filter(({ author }) => leaving.keys.includes(author))]
    if (issuers.length === 0 && former.length === own.length) return
    const refusal = (why: string, remedy: string): ViolinError =>
      new ViolinError('refused', `the revoked key can still give roles, because ${why}`, remedy)
    if (!isPermanentAdmin(host.chain)) throw refusal('this host is no permanent admin', 'repeat this on one')
    // Without the withdrawals, older grants would count again.
    const kept = grants.filter(({ role }) => !purge || role === null)
    const body = nextRoleHandover(id, issuers, kept, former)
    if (body === null) throw refusal('too many grants exist', 'create the VIOLIN again')
    const { now } = records
    const times = { issuedAt: now, expiresAt: (now + maxLifetimeMs['role-handover']) as WallTime }
    const version = Math.max(0, ...own.map((one) => one.version)) + 1
    const { bytes } = records.sign(
      { kind: 'role-handover', version, ...times, body, chain: host.chain },
      host.identity.host
    )
    const record = Buffer.from(bytes).toString('base64')
    const send = (holder: HostId): Promise<unknown> =>
      holder === mesh.self
        ? this.#store(bytes)
        : protocol.ask(mesh, holder, { record }, answerTimeout(sendTimeoutMs))
    const results = await Promise.allSettled(holders.map(send))
    if (results.every(({ status }) => status === 'rejected'))
      throw refusal('no host of the VIOLIN has answered', 'repeat this command')
  }

  /** Stores the handover of a VIOLIN that this host holds. Its other holders get it with their next synchronisation. */
  async #store(bytes: Uint8Array): Promise<void> {
    const { records } = this.#parts
    const { verdict, reason } = records.receive(
      bytes,
      (record) => record.kind === 'role-handover' && records.set.hasViolin(record.body.violin)
    )
    if (verdict !== 'accepted' && reason !== 'known')
      throw new ViolinError('refused', `the handover was not stored: ${reason}`, 'repeat the command')
  }
}
