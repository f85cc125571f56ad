/**
 * Plays five years of a mesh that loses its founder in the first week, with partitions, hosts that are off for up to two
 * years, 400 days in which all are off, hostile members, and a shared VIOLIN whose owners are revoked.
 */
import { issueFoundingChain, issueRenewedChain } from '#core/admission/chain.ts'
import { never } from '#core/admission/never.ts'
import { issueAdminChain } from '#core/admission/promotion.ts'
import type { Token } from '#core/admission/token.ts'
import type { ViolinId, WallTime } from '#core/base/ids.ts'
import { bySeniority } from '#core/records/revocation/revocations.ts'
import type { RecordSet } from '#core/records/set.ts'
import { viewRecords } from '#core/records/view.ts'
import { signerNamed, virtualCrypto } from '../keys.ts'
import { Random } from '../random.ts'
import { admit, invite, renew, revoke, signViolin } from './admins.ts'
import { inventByAdmin, inventByInvite, revokeAsOwnerKey } from './hostile.ts'
import { dayMs, type Host, Mesh } from './mesh.ts'
import { SharedViolin } from './roles.ts'

export const preparations = ['nothing', 'recovery file', 'more admins'] as const
export type Preparation = (typeof preparations)[number]

/** Defects that the checks must detect. */
export type YearsBug = 'memberships-expire' | 'no-handover' | 'no-role-handover'

/** Fewest hosts: the founder, two admins, an owner, a hostile member, and some to revoke. */
export const minHosts = 12
const stepDays = 28
const lastDay = 5 * 365
const blackout = { from: 616, days: 400 }
const disputeDay = 1_296
/** Hosts that get roles in the shared VIOLIN. */
const sharingHosts = 8

export interface YearsOutcome {
  /** The first violation; null: there was none. */
  readonly violation: string | null
  readonly members: number
  readonly revoked: number
  readonly invented: number
  readonly joinedLater: number
  /** Grants that revoked keys have signed. */
  readonly forged: number
}

export function playYears(
  preparation: Preparation,
  hosts: number,
  seed: number,
  bug: YearsBug | null = null
): YearsOutcome {
  return new Story(preparation, hosts, seed, bug).play()
}

class Story {
  readonly #mesh = new Mesh()
  readonly #preparation: Preparation
  readonly #random: Random
  readonly #bug: YearsBug | null
  readonly #founder: Host
  readonly #firstInvite: Token
  /** The most senior admin that is not lost; null: there is none. */
  #admin: Host | null
  readonly #hostile: readonly Host[]
  /** Hosts that no admin revokes, and that are off only with all others. */
  readonly #steady: readonly Host[]
  readonly #violins: ViolinId[] = []
  readonly #revoked = new Set<Host>()
  /** Revoked admins whose keys the hostile members have. */
  readonly #stolen: Host[] = []
  readonly #invented: Host[] = []
  /** The revoked and invented hosts that the records of each host have refused once. */
  readonly #refused = new Map<Host, ReadonlySet<Host>>()
  readonly #shared: SharedViolin
  readonly #sharingRandom: Random
  #joinedLater = 0

  constructor(preparation: Preparation, count: number, seed: number, bug: YearsBug | null) {
    const mesh = this.#mesh
    this.#preparation = preparation
    this.#random = new Random(seed, 'years')
    this.#bug = bug
    const chain = issueFoundingChain(mesh.root, signerNamed('founder').publicKey, never, virtualCrypto)
    this.#founder = mesh.createHost('founder', chain, mesh.emptySet())
    this.#admin = this.#founder
    mesh.hosts.push(this.#founder)
    // The last slot stays free for an invented host.
    this.#firstInvite = invite(mesh, this.#founder, count)
    for (let slot = 0; slot < count - 1; slot++) this.#join(this.#founder, this.#firstInvite, slot)
    this.#steady = mesh.hosts.slice(1, 5)
    this.#hostile = [this.#steady[3] as Host, ...this.#random.sample(mesh.hosts.slice(5), count / 20)]
    const [keeper, accomplice] = this.#steady.slice(2) as [Host, Host]
    const members = mesh.hosts.slice(5, 5 + sharingHosts)
    this.#sharingRandom = new Random(seed, 'roles')
    this.#shared = new SharedViolin(mesh, { members, keeper, accomplice }, this.#sharingRandom)
  }

  play(): YearsOutcome {
    const mesh = this.#mesh
    this.#firstWeek()
    let violation: string | null = null
    while (violation === null && mesh.day < lastDay) {
      mesh.day += mesh.day === blackout.from ? blackout.days : stepDays
      this.#step()
      violation = this.#check()
    }
    violation ??= this.#checkEnd()
    return {
      violation: violation === null ? null : `day ${mesh.day}: ${violation}`,
      members: viewRecords((this.#steady[2] as Host).set, mesh.now).members.size,
      revoked: this.#revoked.size,
      invented: this.#invented.length,
      joinedLater: this.#joinedLater,
      forged: this.#shared.forged
    }
  }

  #firstWeek(): void {
    const mesh = this.#mesh
    const founder = this.#founder
    const [one, two, owner] = this.#steady as [Host, Host, Host]
    this.#violins.push(signViolin(mesh, owner, 'member', 1))
    // Without a recovery file, the VIOLIN of the founder ends when an admin revokes the founder.
    if (this.#preparation !== 'more admins') this.#violins.push(signViolin(mesh, founder, 'founder', 1))
    else
      for (const host of [one, two])
        host.chain = issueAdminChain(founder.chain, founder.signer, host.chain, virtualCrypto)
    for (const host of this.#random.sample(mesh.hosts.slice(5), 2)) this.#revoke(founder, host)
    this.#admin = null
    this.#turnOff(founder, Infinity)
  }

  #step(): void {
    const mesh = this.#mesh
    const random = this.#random
    for (const set of mesh.parts.keys()) set.removeExpired(mesh.now)
    mesh.heal()
    if (mesh.day === stepDays) this.#replaceFounder()
    if (mesh.day === disputeDay && this.#preparation === 'more admins') return this.#dispute()
    for (const host of mesh.running) if (mesh.admits(host.set, host)) mesh.publishHostRecord(host)
    const ordinary = mesh.running.filter((host) => !this.#steady.includes(host))
    for (const host of random.sample(ordinary, random.below(3)))
      this.#turnOff(host, mesh.day + random.below(730))
    if (random.chance(0.4)) mesh.separate(mesh.running.filter(() => random.chance(0.4)))
    if (this.#admin !== null) this.#administer(this.#admin)
    this.#shared.step()
    this.#attack()
  }

  /** Makes a member the successor, or lets the second admin take over. Either then retires the founder. */
  #replaceFounder(): void {
    if (this.#preparation === 'nothing') return
    const mesh = this.#mesh
    const [admin] = this.#steady.slice(0, 2).toSorted((a, b) => bySeniority(a.chain, b.chain)) as [Host]
    if (this.#preparation === 'recovery file') {
      admin.chain = issueFoundingChain(mesh.root, admin.chain.subject, never, virtualCrypto)
      signViolin(mesh, admin, 'founder', 2)
    }
    this.#revoke(admin, this.#founder, this.#preparation === 'recovery file')
    this.#stolen.push(this.#founder)
    this.#admin = admin
  }

  /** Lets two admins revoke each other in a partition. The clock of the junior says that it was first. */
  #dispute(): void {
    const mesh = this.#mesh
    const senior = this.#admin as Host
    const junior = this.#steady.slice(0, 2).find((host) => host !== senior) as Host
    mesh.separate([junior, ...mesh.running.filter((host) => host !== senior && this.#random.chance(0.6))])
    revoke(mesh, junior, senior, { aheadMs: -100 * dayMs })
    this.#revoke(senior, junior)
    this.#stolen.push(junior)
    mesh.heal()
  }

  #administer(admin: Host): void {
    const mesh = this.#mesh
    const candidates = mesh.hosts.filter((host) => !this.#steady.includes(host) && !this.#revoked.has(host))
    if (candidates.length > 0 && this.#random.chance(0.5)) this.#revoke(admin, this.#random.pick(candidates))
    const owners = this.#shared.ownersIn(admin.set)
    if (owners.length > 0 && this.#sharingRandom.chance(0.1))
      this.#revoke(admin, this.#sharingRandom.pick(owners))
    if (this.#join(admin, invite(mesh, admin, 1), 0)) this.#joinedLater++
  }

  #join(admin: Host, token: Token, slot: number): boolean {
    const mesh = this.#mesh
    const name = `host-${mesh.hosts.length}`
    let chain = admit(mesh, admin, token, slot, name)
    if (chain === null) return false
    if (this.#bug === 'memberships-expire') {
      const yearly = { role: 'member', notAfter: (mesh.now + 365 * dayMs) as WallTime } as const
      chain = issueRenewedChain(admin.chain, admin.signer, chain, yearly, virtualCrypto)
    }
    const host = mesh.createHost(name, chain, admin.set)
    mesh.hosts.push(host)
    mesh.publishHostRecord(host)
    return true
  }

  #revoke(admin: Host, target: Host, withRoot = false): void {
    // The founder is revoked itself, and its handovers with it.
    if (admin !== this.#founder)
      this.#shared.beforeRevocation(admin, target, this.#bug !== 'no-role-handover')
    revoke(this.#mesh, admin, target, { withRoot, withHandover: this.#bug !== 'no-handover' })
    this.#revoked.add(target)
    this.#turnOff(target, Infinity)
  }

  #turnOff(host: Host, until: number): void {
    this.#mesh.separate([host])
    host.offUntil = until
  }

  #attack(): void {
    const mesh = this.#mesh
    const random = this.#random
    const member = random.pick(this.#hostile.filter((host) => host.offUntil <= mesh.day))
    const victim = random.pick(this.#steady.slice(0, 3))
    const invented = [inventByInvite(mesh, member, this.#founder, this.#firstInvite, `by invite ${mesh.day}`)]
    for (const thief of this.#stolen) {
      const admin = inventByAdmin(mesh, thief, `by ${thief.name} ${mesh.day}`, 'admin')
      invented.push(admin, inventByAdmin(mesh, admin, `below ${admin.name}`, 'member'))
      // The key of the founder is senior to every admin, until the root key has revoked it.
      if (thief === this.#founder && this.#preparation === 'more admins') continue
      for (const by of [thief, admin]) if (by !== victim) revoke(mesh, { ...by, set: member.set }, victim)
    }
    revokeAsOwnerKey(mesh, member, victim)
    for (const host of [...invented, ...this.#revoked]) {
      if (this.#admin !== null) host.chain = renew(mesh, this.#admin, host.chain) ?? host.chain
      mesh.publishHostRecord(host, member.set)
    }
    this.#invented.push(...invented)
  }

  /** Checks that no honest host is refused where the records are current, and that no refused host comes back. */
  #check(): string | null {
    const mesh = this.#mesh
    for (const [set, hosts] of mesh.parts) {
      const isOut = (host: Host): boolean => !mesh.admits(set, host)
      const refused = new Set([...this.#revoked, ...this.#invented].filter(isOut))
      for (const before of new Set(hosts.map((host) => this.#refused.get(host))))
        for (const host of before ?? []) if (!refused.has(host)) return `${host.name} came back`
      for (const host of hosts) this.#refused.set(host, refused)
      const lost = hosts.find(isOut)
      if (lost !== undefined && hosts.some((host) => this.#steady.includes(host)))
        return `${lost.name} is no member`
      const missing = this.#missingViolin(set)
      if (missing !== null) return missing
    }
    return this.#admin === null ? null : this.#shared.check(this.#admin.set)
  }

  #missingViolin(set: RecordSet): string | null {
    const { violins } = viewRecords(set, this.#mesh.now)
    return this.#violins.every((id) => violins.has(id)) ? null : 'a VIOLIN has ended'
  }

  /** Turns every remaining host on, and checks that exactly these are members, on all of them. */
  #checkEnd(): string | null {
    const mesh = this.#mesh
    const honest = mesh.hosts.filter(({ offUntil }) => offUntil !== Infinity)
    for (const host of honest) host.offUntil = 0
    mesh.heal()
    const [[set] = [], ...apart] = mesh.parts
    if (set === undefined || apart.length > 0) return 'the mesh stays divided'
    for (const host of [...honest, ...this.#revoked, ...this.#invented]) mesh.publishHostRecord(host, set)
    const { members } = viewRecords(set, mesh.now)
    const stranger = [...this.#revoked, ...this.#invented].find(({ id }) => members.has(id))
    if (stranger !== undefined) return `${stranger.name} is a member`
    const lost = honest.find(({ id }) => !members.has(id))
    return lost === undefined ? this.#missingViolin(set) : `${lost.name} is no member`
  }
}
