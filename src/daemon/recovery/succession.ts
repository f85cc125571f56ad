/** Makes this running host the successor of the host in a recovery file. Can be repeated after an interruption. */
import * as z from 'zod'
import type { Recovery, Succession } from '#api/recovery.ts'
import { type Chain, isPermanent, issueFoundingChain, issueRenewedChain } from '#core/admission/chain.ts'
import { never } from '#core/admission/never.ts'
import { ViolinError } from '#core/base/errors.ts'
import type { PublicKey, ViolinId } from '#core/base/ids.ts'
import { bodyLimits } from '#core/records/format/bodies.ts'
import type { Classes } from '../classes/classes.ts'
import { crypto, publicKeyOfSeed, signerOf } from '../local/crypto.ts'
import { saveRootKey } from '../local/identity.ts'
import { parseJsonBytes } from '../local/wire.ts'
import { type HostState, localMembership, publishHostRecord } from '../peers/host.ts'
import { findOwnerKey } from '../peers/owner-keys.ts'
import type { Confirmation, ConfirmationParts } from './confirmation.ts'
import { restoreFileSets } from './file-sets.ts'
import { readSavedHost, revokedHost, type SavedHost } from './saved-host.ts'
import { fromBase64, meshRecordsOf, saveUnconfirmed } from './stored-state.ts'

export interface SuccessionParts extends ConfirmationParts {
  readonly dir: string
  readonly classes: Pick<Classes, 'takeOver'>
  readonly confirmation: Confirmation
  readonly departure: Pick<HostState, 'draining' | 'left'>
}

const createdNetwork = z.object({ version: z.int(), admits: z.enum(['members', 'offered']) })

/** Takes over the owner keys, the role and the VIOLINs of a lost host. Throws ViolinError. */
export async function succeed(parts: SuccessionParts, content: Recovery, file: string): Promise<Succession> {
  const { dir, host, records, store, mesh, departure, eventLog } = parts
  const saved = readSavedHost(content, file)
  const { summary } = saved
  assertSameMesh(parts, saved, file)
  // The lost host may have signed revocations that reached nobody.
  await records.add(meshRecordsOf(content))
  if (records.set.isRevoked(saved.chain)) throw revokedHost(saved, file)
  const seeds = newOwnerSeeds(parts, saved, file)
  const { chain, warnings } = inheritedMembership(parts, saved)
  if (saved.rootSeed !== null) await saveRootKey(dir, saved.rootSeed)
  for (const seed of seeds) await host.addOwnerKey(seed)
  if (chain !== null) await host.setMembership(chain)
  const { draining, left } = departure
  await publishHostRecord(host, records, {
    addresses: mesh.addresses(),
    draining,
    left
  })
  await inheritAdmission(parts, content)
  await restoreFileSets(dir, content)
  const present = await parts.classes.takeOver(content)
  for (const name of present)
    warnings.push(`this host keeps its own class ${name}; to get that of the file, end it and restore again`)
  await saveUnconfirmed(store, content.violins, summary.id)
  await parts.confirmation.settle(summary.id)
  await inheritRoles(parts, saved)
  // The result lists the inherited VIOLINs, too.
  const restored = await parts.confirmation.settle(summary.id)
  eventLog.add('restored', null, `this host is the successor of ${summary.name} (${summary.id})`)
  const named = [...records.view.members.values()].filter(({ body }) => body.name === summary.name)
  return {
    ...summary,
    ...restored,
    ...(summary.classes && { classes: summary.classes.filter((name) => !present.includes(name)) }),
    role: host.chain.role,
    warnings: [...warnings, ...successionWarnings(parts, saved)],
    retire: named.length === 1 && named[0]?.host === summary.id ? summary.name : summary.id
  }
}

function assertSameMesh(
  { dir, host, records }: SuccessionParts,
  { summary, chain }: SavedHost,
  file: string
): void {
  const remedy = 'restore it in an empty folder (--dir)'
  if (chain.root !== host.identity.mesh)
    throw new ViolinError(
      'refused',
      `${file} is of another mesh than the host in ${dir}`,
      `${remedy}, or on a member of its mesh`
    )
  if (summary.id === host.identity.id)
    throw new ViolinError(
      'already-initialised',
      `${dir} already contains ${summary.name}, the host of ${file}`,
      `${remedy}, or on another member`
    )
  if (localMembership(host, records) !== 'member')
    throw new ViolinError(
      'not-a-member',
      `the host in ${dir} is no longer a member`,
      `${remedy}, or on a member`
    )
}

/** Returns the owner keys of the file that this host lacks, except revoked ones. */
function newOwnerSeeds(
  { host, records }: SuccessionParts,
  { ownerSeeds }: SavedHost,
  file: string
): Uint8Array[] {
  const isNew = (key: PublicKey): boolean =>
    findOwnerKey(host.ownerKeys, key) === null && !records.view.revoked.has(key)
  const seeds = ownerSeeds.filter((seed) => isNew(publicKeyOfSeed(seed)))
  if (host.ownerKeys.length - 1 + seeds.length <= bodyLimits.furtherOwners) return seeds
  throw new ViolinError(
    'refused',
    `with those of ${file}, this host would have more than ${bodyLimits.furtherOwners} owner keys of other hosts`,
    'restore it on another member, or in an empty folder (--dir)'
  )
}

/** Returns the membership that makes this host an admin; null: it keeps its membership. */
function inheritedMembership(
  { host, records }: SuccessionParts,
  saved: SavedHost
): { chain: Chain | null; warnings: string[] } {
  const own = host.chain
  if (saved.rootSeed !== null)
    return { chain: issueFoundingChain(signerOf(saved.rootSeed), own.subject, never, crypto), warnings: [] }
  // The host may have been renewed or promoted after the backup.
  const [admin] = [records.membership.chainOf(saved.chain.subject), saved.chain]
    .filter((chain): chain is Chain => chain?.role === 'admin')
    .toSorted((a, b) => b.endsAt - a.endsAt)
  if (admin === undefined || own.role === 'admin') return { chain: null, warnings: [] }
  if (admin.endsAt <= records.now || (isPermanent(own) && !isPermanent(admin))) {
    const end = new Date(admin.endsAt).toISOString().slice(0, 10)
    const warning = `this host is no admin, because its membership would end with that of ${saved.summary.name} on ${end}; on an admin: violin admin ${host.identity.name}`
    return { chain: null, warnings: [warning] }
  }
  const renewal = { role: 'admin', notAfter: never } as const
  return { chain: issueRenewedChain(admin, signerOf(saved.hostSeed), own, renewal, crypto), warnings: [] }
}

/** Takes over the shared VIOLINs of which the lost host is an owner. Their grants name that host, not its owner key. */
async function inheritRoles({ records, changes }: SuccessionParts, { hostSeed }: SavedHost): Promise<void> {
  for (const id of records.set.violins()) {
    const violin = await changes.inherit(id, signerOf(hostSeed))
    if (violin !== null) await changes.distributeInBackground(violin)
  }
}

/** Takes over who may join the lost host's private networks. A record without `admit` does not say that. */
async function inheritAdmission({ memberships }: SuccessionParts, { entries }: Recovery): Promise<void> {
  for (const { section, key, value } of entries) {
    const created =
      section === 'networks' ? createdNetwork.safeParse(parseJsonBytes(fromBase64(value))).data : undefined
    if (created === undefined) continue
    const id = key as ViolinId
    const row = memberships.get(id) ?? {
      entity: null,
      version: created.version,
      routes: [],
      acceptsRoutes: false
    }
    await memberships.set(id, { ...row, admits: created.admits })
  }
}

function successionWarnings({ host, records }: SuccessionParts, { summary }: SavedHost): string[] {
  const unsigned = [...records.view.violins.values()].filter(
    ({ spec, owner, ownerHost }) =>
      spec !== null && ownerHost === summary.id && findOwnerKey(host.ownerKeys, owner) !== null
  )
  return unsigned.map(({ name }) => `${name} is not signed on this host yet; see \`violin events ${name}\``)
}
