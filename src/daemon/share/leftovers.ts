/** Ends the rights of revoked hosts and keys in shared VIOLINs, and lists or removes what they leave behind. */
import * as z from 'zod'
import { publicKeyOf } from '#core/admission/host-id.ts'
import { isPermanentAdmin } from '#core/admission/promotion.ts'
import { errorData, ViolinError } from '#core/base/errors.ts'
import type { HostId, PublicKey, WallTime } from '#core/base/ids.ts'
import { listFirst } from '#core/base/list-first.ts'
import { announcedOwners, type HostBody } from '#core/records/format/bodies.ts'
import { hostsOfOwner } from '#core/records/owners.ts'
import { maxLifetimeMs } from '#core/records/record.ts'
import {
  describeLeftover,
  endedOwners,
  type Leaving,
  type Leftover,
  leftParts,
  withoutLeftover
} from '#core/records/sharing/leftovers.ts'
import { nextRoleHandover } from '#core/records/sharing/role-handover.ts'
import type { MeshView, ViolinView } from '#core/records/view.ts'
import type { LeftBehind, Progress } from '#api/results.ts'
import { answerTimeout } from '#mesh/limits/answer-timeout.ts'
import { jsonProtocol } from '../local/wire.ts'
import type { HostParts } from '../peers/host-parts.ts'
import type { Violins } from '../status/violins.ts'
import type { ViolinEditor } from '../violins/editor.ts'
import { type Finding, type Findings, LeftoverReports, type Question } from './leftover-reports.ts'

const sendTimeoutMs = 5_000
/** Hosts or VIOLINs that a warning names. */
const maxNamed = 5

const protocol = jsonProtocol('role-handover', z.strictObject({ record: z.base64() }), z.strictObject({}))

interface Parts extends HostParts<'host' | 'records' | 'peers' | 'mesh'> {
  readonly violins: Violins
  readonly changes: ViolinEditor
}

/** The state before a revocation. Grants that its keys sign later do not count. */
export interface Survey extends Findings {
  readonly leaving: Question
  readonly view: MeshView
}

function isPart({ kind }: Leftover): boolean {
  return kind !== 'violin' && kind !== 'role'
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
    const { view, membership } = this.#parts.records
    const others = membership.hostRecords().filter(({ body }) => !hosts.includes(body.host) && !body.left)
    const announced = new Set(others.flatMap(({ body }) => announcedOwners(body).map(({ key }) => key)))
    const isKept = (key: PublicKey): boolean => announced.has(key) && !view.revoked.has(key)
    const hostKeys = hosts.map((host) => publicKeyOf(host) as PublicKey)
    const bodies = hosts.flatMap((host) => this.#bodyOf(host) ?? [])
    const ownerKeys = bodies.flatMap(announcedOwners).map(({ key }) => key)
    return this.#survey({
      hosts,
      keys: [...new Set([...hostKeys, ...ownerKeys.filter((key) => !isKept(key))])],
      copied: bodies.flatMap(({ owner }) => owner?.key ?? []).filter(isKept)
    })
  }

  #bodyOf(host: HostId): HostBody | undefined {
    const { set, former } = this.#parts.records
    const key = publicKeyOf(host) as PublicKey
    return (set.get('host', key, '') ?? former.hostOf(key))?.body
  }

  /** Surveys an owner key, with the hosts whose own key it is. */
  surveyOwner(key: PublicKey): Promise<Survey> {
    const members = [...this.#parts.records.view.members.values()].filter(
      ({ body }) => body.owner?.key === key
    )
    return this.#survey({
      hosts: members.map(({ host }) => host),
      keys: [key, ...members.map((one) => one.key)],
      copied: []
    })
  }

  async #survey(leaving: Question): Promise<Survey> {
    const { view } = this.#parts.records
    return { ...(await this.#reports.collect(leaving)), leaving, view }
  }

  describe(
    survey: Survey,
    purge: boolean
  ): { readonly leftBehind: LeftBehind[]; readonly warnings: string[] } {
    const { violins, silent, leaving } = survey
    const nameOf = (host: HostId): string => this.#parts.peers.nameOf(host)
    const leftBehind: LeftBehind[] = []
    const warnings = this.#describeCopies(survey)
    for (const finding of violins) {
      const { id, name, leftovers } = finding
      const itself = leftovers.find(({ kind }) => kind === 'violin')
      if (purge && itself !== undefined) {
        const owners = listFirst(itself.hosts.map(nameOf), maxNamed)
        warnings.push(
          `this ends ${name}, although it also belongs to ${owners}; to keep it, leave out --purge`
        )
        continue
      }
      const what = itself === undefined ? 'that' : 'the devices, offers and routes'
      const remedy = `to remove ${what}, ${this.#remedyFor(finding, leaving)}`
      for (const one of leftovers) {
        const hasRemedy = !purge && (itself === undefined || isPart(one))
        const text = describeLeftover(one, nameOf)
        leftBehind.push({ violin: name, id, kind: one.kind, text, ...(hasRemedy && { remedy }) })
      }
    }
    if (silent.length > 0)
      warnings.push(
        `shared VIOLINs that only ${listFirst(silent.map(nameOf), maxNamed)} can report are not covered; repeat this when they are on`
      )
    return { leftBehind, warnings }
  }

  /** Names the members that keep the rights of a revoked host, because they have its owner key. */
  #describeCopies({ violins, leaving }: Survey): string[] {
    const { records, peers } = this.#parts
    return leaving.hosts.flatMap((host) => {
      const key = this.#bodyOf(host)?.owner?.key
      const names = violins.filter(({ owner }) => owner === key).map(({ name }) => name)
      if (key === undefined || !leaving.copied.includes(key) || names.length === 0) return []
      const holders = hostsOfOwner(records.set.tree('hosts'), key)
        .filter((one) => !leaving.hosts.includes(one))
        .map((one) => peers.nameOf(one))
      const name = peers.nameOf(host)
      return `the owner key of ${name} stays valid on ${listFirst(holders, maxNamed)}, with all rights in ${listFirst(names, maxNamed)}; if it was stolen: violin refuse ${name} --everywhere`
    })
  }

  #remedyFor({ name, ended }: Finding, { hosts }: Leaving): string {
    const named = ended.filter((host) => hosts.includes(host))
    const commands = (named.length > 0 ? named : ended.slice(0, 1)).map(
      (host) => `violin share ${name} --with ${this.#parts.peers.nameOf(host)} --withdraw --purge`
    )
    return `run on an owner: ${commands.join('; ')}`
  }

  /** Fixes the grants of the revoked keys. `purge`: none of them stays, and no other leftover. Returns warnings. */
  async settle(survey: Survey, purge: boolean): Promise<string[]> {
    const { violins, leaving } = survey
    const warnings = violins.map(async (finding) => {
      try {
        await this.#handOver(finding, leaving, purge)
        if (purge) await this.#purge(finding, survey)
        return []
      } catch (error: unknown) {
        // The VIOLIN has ended with its only owner, so its hosts store no handover.
        if (leaving.keys.includes(finding.owner) && finding.leftovers.length === 0) return []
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
  async #purge(finding: Finding, { leaving, view }: Survey): Promise<void> {
    const { records, violins } = this.#parts
    const { id, owner, leftovers } = finding
    if (leaving.keys.includes(owner) || !leftovers.some(isPart)) return
    const before = view.violins.get(id)
    const violin = records.view.violins.get(id)
    if (before === undefined || violin === undefined || !violins.isMine(violin))
      throw new ViolinError(
        'not-owner',
        'only an owner can remove its devices, offers and routes',
        this.#remedyFor(finding, leaving)
      )
    for await (const _ of this.removeParts(violin, endedOwners(before, view, leaving))) continue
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
