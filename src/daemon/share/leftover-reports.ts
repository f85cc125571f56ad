/**
 * Collects what a former owner leaves behind. An admin does not hold the VIOLINs of others, so it asks the members. They
 * reveal no topology but the names of lost files, and the admin verifies the grants and handovers that they report.
 */
import * as z from 'zod'
import { hostIdOf, isHostId } from '#core/admission/host-id.ts'
import { hex, unhex } from '#core/base/derive.ts'
import { ViolinError } from '#core/base/errors.ts'
import type { DeepReadonly } from '#core/base/fields.ts'
import { hex256, type HostId, type PublicKey, type ViolinId } from '#core/base/ids.ts'
import { isName } from '#core/base/name.ts'
import { type Grant, maxGrants, maxSerial, shareRoles } from '#core/records/format/sharing-body.ts'
import { isInvalidRecord, type RoleHandoverRecord, verifyRecord } from '#core/records/record.ts'
import { grantedRole } from '#core/records/sharing/access.ts'
import { isSignedGrant } from '#core/records/sharing/grants.ts'
import {
  endedOwners,
  grantsBy,
  type Leaving,
  type Leftover,
  leftoverKinds,
  leftoversOf
} from '#core/records/sharing/leftovers.ts'
import type { ViolinView } from '#core/records/view.ts'
import { filesOnlyOn } from '#core/files/kept-files.ts'
import { answerTimeout } from '#mesh/limits/answer-timeout.ts'
import { crypto } from '../local/crypto.ts'
import { jsonProtocol } from '../local/wire.ts'
import type { HostParts } from '../peers/host-parts.ts'

const askTimeoutMs = 5_000
/** Members that one revocation asks, the connected ones first. */
const maxAsked = 256
/** Hosts and keys in one question, and VIOLINs and leftovers in one answer. */
const maxListed = 2_048

const key = z.string().regex(hex256)
const hostId = z.string().refine(isHostId)
const keyList = z.array(key).max(maxListed)
const question = z.strictObject({ hosts: z.array(hostId).max(maxListed), keys: keyList, copied: keyList })
const reportedGrant = z.strictObject({
  by: key,
  to: hostId,
  role: z.enum(shareRoles).nullable(),
  serial: z.int().min(1).max(maxSerial),
  signature: z.string().regex(/^[0-9a-f]{128}$/)
})
const leftover = z.strictObject({
  kind: z.enum(leftoverKinds),
  name: z.string().regex(/^[\w./-]{1,64}$/),
  hosts: z.array(hostId).max(maxGrants)
})
const report = z.strictObject({
  id: key,
  name: z.string().refine(isName),
  owner: key,
  ended: z.array(hostId).max(maxListed),
  leftovers: z.array(leftover).max(maxListed),
  /** The keys of the question that could give roles. */
  issuers: z.array(key).max(maxGrants),
  grants: z.array(reportedGrant).max(maxGrants),
  handovers: z.array(z.base64()).max(maxGrants)
})
type Report = DeepReadonly<z.infer<typeof report>>

const protocol = jsonProtocol(
  'leftovers',
  question,
  z.strictObject({
    reports: z.array(report).max(maxListed),
    files: z.array(z.string().max(256)).max(maxListed)
  })
)

export interface Question extends Leaving {
  /** The own owner keys of the hosts that stay valid, because another member has a copy. */
  readonly copied: readonly PublicKey[]
}

/** What all answering holders know of one VIOLIN. */
export interface Finding {
  readonly id: ViolinId
  readonly name: string
  /** The key of its creator. */
  readonly owner: PublicKey
  /** As returned by {@link endedOwners}. */
  readonly ended: readonly HostId[]
  readonly holders: readonly HostId[]
  readonly leftovers: readonly Leftover[]
  readonly issuers: readonly PublicKey[]
  readonly grants: readonly Grant[]
  readonly handovers: readonly RoleHandoverRecord[]
}

export interface Findings {
  readonly violins: readonly Finding[]
  /** Descriptions of the files that only the leaving hosts have. */
  readonly files: readonly string[]
  /** Members that have not answered. */
  readonly silent: readonly HostId[]
}

type Parts = HostParts<'records' | 'peers' | 'mesh'>

export class LeftoverReports {
  readonly #parts: Parts

  constructor(parts: Parts) {
    this.#parts = parts
    protocol.serve(parts.mesh, async (leaving, from) => {
      if (parts.records.view.members.get(from)?.role !== 'admin')
        throw new ViolinError('refused', 'only an admin can ask that', 'run the command on an admin')
      return { reports: this.#ownReports(leaving as Question), files: this.#ownFiles(leaving as Question) }
    })
  }

  async collect(leaving: Question): Promise<Findings> {
    const { records, peers, mesh } = this.#parts
    const others = [...records.view.members.values()]
      .filter(({ host, body }) => host !== mesh.self && !body.left && !leaving.hosts.includes(host))
      .map(({ host }) => host)
    const asked = others
      .filter((host) => peers.stateOf(host) !== 'dead')
      .toSorted((a, b) => Number(peers.isConnected(b)) - Number(peers.isConnected(a)))
      .slice(0, maxAsked)
    const answers = new Map([[mesh.self, this.#ownReports(leaving)]])
    const files = this.#ownFiles(leaving)
    const ask = async (host: HostId): Promise<void> => {
      await peers.connect(host)
      const answer = await protocol.ask(mesh, host, leaving, answerTimeout(askTimeoutMs))
      answers.set(host, answer.reports)
      files.push(...answer.files)
    }
    await Promise.allSettled(asked.map(ask))
    const all = [...answers].flatMap(([holder, reports]) => reports.map((one) => ({ ...one, holder })))
    return {
      violins: Array.from(Map.groupBy(all, ({ id }) => id).values(), (reports) =>
        this.#merge(reports, leaving)
      ),
      files: [...new Set(files)],
      silent: others.filter((host) => !answers.has(host))
    }
  }

  #merge(reports: readonly (Report & { readonly holder: HostId })[], { keys }: Leaving): Finding {
    const { set } = this.#parts.records
    const { id: text, name, owner } = reports[0] as Report
    const id = text as ViolinId
    const leftovers = reports.flatMap((one) => one.leftovers as readonly Leftover[])
    const issuers = keys.filter((one) => reports.some((other) => other.issuers.includes(one)))
    const grants = reports
      .flatMap((one) => one.grants)
      .map((one) => ({ ...one, signature: unhex(one.signature) }) as Grant)
      .filter((grant) => issuers.includes(grant.by) && isSignedGrant(id, grant, crypto))
    const handovers = [...new Set(reports.flatMap((one) => one.handovers))].flatMap((text) => {
      const record = verifyRecord(Buffer.from(text, 'base64'), set.root, crypto)
      const isValid = !isInvalidRecord(record) && record.kind === 'role-handover' && record.key === id
      return isValid && !set.isRevoked(record.chain) ? [record] : []
    })
    return {
      id,
      name,
      issuers,
      grants,
      handovers,
      owner: owner as PublicKey,
      ended: [...new Set(reports.flatMap(({ ended }) => ended as readonly HostId[]))],
      holders: reports.map(({ holder }) => holder),
      leftovers: [...new Map(leftovers.map((one) => [JSON.stringify(one), one])).values()]
    }
  }

  #ownFiles({ hosts }: Leaving): string[] {
    const violins = [...this.#parts.records.view.violins.values()]
    return violins.flatMap((violin) => filesOnlyOn(violin, hosts)).slice(0, maxListed)
  }

  #ownReports(leaving: Question): readonly Report[] {
    const { view, set } = this.#parts.records
    return [...view.violins.values()]
      .filter(({ spec }) => spec !== null)
      .flatMap((violin) => {
        const issuers = leaving.keys.filter((one) => canGrant(violin, one))
        const leftovers = leftoversOf(violin, view, leaving).slice(0, maxListed)
        const handovers = set.entries(violin.id).filter((record) => record.kind === 'role-handover')
        const isSigner = handovers.some(({ author }) => leaving.keys.includes(author))
        if (issuers.length + leftovers.length === 0 && !isSigner && !leaving.copied.includes(violin.owner))
          return []
        return {
          id: violin.id,
          name: violin.name,
          owner: violin.owner,
          leftovers,
          issuers,
          ended: endedOwners(violin, view, leaving),
          grants: grantsBy(violin, issuers).map((grant) => ({ ...grant, signature: hex(grant.signature) })),
          handovers: handovers.map(({ bytes }) => Buffer.from(bytes).toString('base64'))
        }
      })
  }
}

function canGrant(violin: ViolinView, issuer: PublicKey): boolean {
  if (violin.sharing === null) return false
  return violin.founding.owners.includes(issuer) || grantedRole(violin, hostIdOf(issuer)) === 'owner'
}
