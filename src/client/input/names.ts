/**
 * Resolves what users write for a VIOLIN or one of its parts: a file for its name, or a part without the VIOLIN. Reports
 * the owner of another's VIOLIN, unless the user wrote the owner or the id.
 */
import { existsSync } from 'node:fs'
import type { Service } from '#api/contract.ts'
import type { Ownership, Show, ShowEntity } from '#api/results.ts'
import { distinctName } from '#core/records/sharing/distinct-name.ts'
import { ViolinError } from '#core/base/errors.ts'
import { isAlias, isName, toValidName } from '#core/base/name.ts'
import { closestMatch, nearestNames, someOf } from '#core/base/suggest.ts'
import { parseTarget } from '../streams/session.ts'
import { reportFileNote } from './file-notes.ts'
import { isMachine } from '#core/spec/drivers.ts'

/** A daemon that hangs is reported by the command's own request, which must not wait for long. */
const ownershipTimeoutMs = 2_000

/** A part of a VIOLIN. */
export interface Target {
  readonly violin: string
  readonly entity: string
}

type PartKind = 'machine' | 'vLAN' | 'jetway' | 'machine or vLAN'
const partKinds: Readonly<Record<PartKind, (show: Show) => readonly { readonly name: string }[]>> = {
  machine: ({ entities }) => entities,
  vLAN: ({ lans }) => lans,
  jetway: ({ jetways }) => jetways,
  'machine or vLAN': ({ entities, lans }) => [...entities, ...lans]
}

/** As {@link violinNameIn}, and reports another owner. */
export async function resolveViolin(
  service: Service,
  text: string,
  variables?: ReadonlyMap<string, string>
): Promise<string> {
  const name = await violinNameIn(service, text, variables)
  await reportOwnerOf(service, name)
  return name
}

/** Reports the owner if a plain name means the VIOLIN of another one. */
export function reportOwnerOf(service: Service, name: string): Promise<void> {
  return reportOwner(service, name, false)
}

/** As {@link reportOwnerOf}, for a command that prefers a joined network to a VIOLIN of the same name. */
export function reportOwnerOfNetwork(service: Service, name: string): Promise<void> {
  return reportOwner(service, name, true)
}

async function reportOwner(service: Service, name: string, isNetwork: boolean): Promise<void> {
  if (!isName(name)) return
  // The command reports an unknown name.
  const found = await service
    .ownership({ name, isNetwork }, AbortSignal.timeout(ownershipTimeoutMs))
    .catch(() => null)
  if (found?.name === name) reportOtherOwner(found)
}

export function reportOtherOwner({ name, owner, mine }: Pick<Ownership, 'name' | 'owner' | 'mine'>): void {
  if (!mine) reportFileNote(`${name} belongs to ${owner}`)
}

/**
 * Returns the name of the VIOLIN that a topology file, a lab or their folder describes, and any other text unchanged.
 * A text that can be a name is one, even if a folder has that name: `./lab` is the folder. Throws ViolinError.
 */
export async function violinNameIn(
  service: Service,
  text: string,
  variables: ReadonlyMap<string, string> = new Map()
): Promise<string> {
  if (/^[^./]*$/.test(text) || (text.includes('@') && !existsSync(text))) return text
  const canBePart = text.split('/').length === 2 && text.split('/').every(isName)
  if (canBePart && !existsSync(text)) return text
  const { readViolinName } = await import('./topology-file.ts')
  let described
  try {
    described = readViolinName(text, variables)
  } catch (error: unknown) {
    // A Kathará lab has a folder for each machine, so NAME/ENTITY can exist.
    if (canBePart) return text
    throw error
  }
  if (described.labFolder !== undefined) await checkSameLab(service, described.name, described.labFolder)
  return described.name
}

/** Rejects a lab whose name belongs to the lab of another folder, which the command would otherwise change. */
async function checkSameLab(service: Service, name: string, labFolder: string): Promise<void> {
  if (!(await service.list({})).some((row) => row.name === name && row.mine)) return
  const plan = await service.plan({ topology: { name, labFolder, lans: [], entities: [] } })
  if (plan.replacesLab !== undefined)
    throw new ViolinError(
      'refused',
      `${name} is the lab of ${plan.replacesLab}, not of ${labFolder}`,
      'use a name of `violin list`'
    )
}

/** Resolves NAME/PART, or a PART that only one VIOLIN has. Throws ViolinError. */
export async function resolvePart(
  service: Service,
  text: string,
  kind: PartKind = 'machine'
): Promise<Target> {
  if (text === '' || text.includes('/')) {
    const { violin, entity } = parseTarget(text)
    const target = { violin: await resolveViolin(service, violin), entity: validNameOf(entity) }
    return checkConverted(service, entity, target, kind)
  }
  const parts = await listParts(service, kind)
  const named = findNamed(parts, text)
  const found = named.some(({ mine }) => mine) ? named.filter(({ mine }) => mine) : named
  const [only] = found
  if (found.length === 1 && only?.acceptsRole === true)
    throw new ViolinError(
      'usage',
      `${text} is in ${only.violin}, where the role of this host is pending`,
      `write ${choices(found)}; a change then accepts the role`
    )
  if (only !== undefined && found.length === 1) {
    reportOtherOwner(only)
    return checkConverted(service, text, { violin: only.violin, entity: only.entity }, kind)
  }
  if (only !== undefined)
    throw new ViolinError('usage', `${found.length} VIOLINs have ${text}`, `write ${choices(found)}`)
  const inside = parts.filter(({ name }) => name === text)
  if (inside.length > 0)
    throw new ViolinError('usage', `${text} is a whole VIOLIN`, `write ${choices(inside)}`)
  const names = [...new Set(parts.map(({ entity }) => entity))]
  const meant = closestMatch(text, names)
  const others = names.length === 0 ? 'see `violin list`' : `choose one of ${nearestNames(text, names)}`
  throw new ViolinError(
    'usage',
    `no VIOLIN of this host has the ${kind} ${text}`,
    meant === null
      ? `${others}, or write it with its VIOLIN, such as figure2/vhost1`
      : `did you mean ${choices(parts.filter(({ entity }) => entity === meant))}?`
  )
}

/** Resolves a VIOLIN or an entity. A bare name is a VIOLIN first. Throws ViolinError. */
export async function resolveViolinOrEntity(
  service: Service,
  text: string
): Promise<{ readonly violin: string; readonly entity?: string }> {
  if (!/^[\w-]+$/.test(text)) {
    const isFile = existsSync(text) || !text.includes('/') || /\.ya?ml$/.test(text)
    const violin = isFile ? await resolveViolin(service, text) : text
    return violin.includes('/') ? resolvePart(service, text) : { violin }
  }
  if ((await service.list({})).some(({ name }) => name === text))
    return { violin: await resolveViolin(service, text) }
  const isEntity = findNamed(await listParts(service, 'machine'), text).length > 0
  return isEntity ? resolvePart(service, text) : { violin: text }
}

/** Resolves [NAME/]ENTITY[:NIC]. Without NIC, the entity must have one vNIC. Throws ViolinError. */
export async function resolveNic(service: Service, text: string): Promise<Target & { readonly nic: string }> {
  const [owner = '', nic, more] = text.split(':')
  if (owner === '' || nic === '' || more !== undefined)
    throw new ViolinError(
      'usage',
      `${JSON.stringify(text)} is not a vNIC`,
      'write it as NAME/MACHINE:NIC, such as figure2/vhost1:eth0'
    )
  const target = await resolvePart(service, owner)
  if (nic !== undefined) return { ...target, nic }
  const show = await service.show({ name: target.violin, here: true })
  const entity = show.entities.find(({ name }) => name === target.entity)
  const onLan = show.entities.flatMap(({ name, nics }) =>
    nics.filter(({ lan }) => lan === target.entity).map((one) => `${name}:${one.name}`)
  )
  const nics = entity?.nics.map(({ name }) => `${entity.name}:${name}`) ?? onLan
  const [only] = entity?.nics ?? []
  if (only !== undefined && nics.length === 1) return { ...target, nic: only.name }
  if (nics.length === 0)
    throw new ViolinError(
      'unknown-entity',
      `${show.name} has no vNIC of ${target.entity}`,
      `see \`violin show ${show.name}\``
    )
  throw new ViolinError(
    'usage',
    entity === undefined
      ? `${target.entity} is a vLAN, not a vNIC`
      : `${entity.name} has ${nics.length} vNICs`,
    `write ${someOf(nics.map((one) => `${target.violin}/${one}`))}`
  )
}

interface Part extends Target {
  readonly name: string
  readonly owner: string
  readonly mine: boolean
  /** Whether a change with the text `violin` would accept a pending role. The user must type such a text. */
  readonly acceptsRole: boolean
}

/** Returns the name that the import gives a node of a lab, such as pc-1 for PC_1. */
function validNameOf(text: string): string {
  return isAlias(text) ? toValidName(text) : text
}

/** Rejects a converted name that several nodes of a lab may have had. The import numbers all but one of them. */
async function checkConverted(
  service: Service,
  text: string,
  target: Target,
  kind: PartKind
): Promise<Target> {
  if (validNameOf(text) === text) return target
  const second = { ...target, entity: `${target.entity}-2` }
  const show = await service.show({ name: target.violin, here: true })
  if (!partKinds[kind](show).some(({ name }) => name === second.entity)) return target
  throw new ViolinError(
    'usage',
    `${text} can mean several parts of ${target.violin}`,
    `write ${choices([target, second])}`
  )
}

/** containerlab names its containers clab-LAB-NODE. With `prefix:` they are LAB-NODE or PREFIX-LAB-NODE. */
function findNamed(parts: readonly Part[], text: string): Part[] {
  const container = /^\w[\w.-]*$/.test(text) ? toValidName(text, text.length) : text
  const usual = parts.filter(
    ({ name, entity }) => entity === validNameOf(text) || `clab-${name}-${entity}` === container
  )
  const others = [container, container.replace(/^[^-]+-/, '')]
  return usual.length > 0 ? usual : parts.filter(({ name, entity }) => others.includes(`${name}-${entity}`))
}

async function listParts(service: Service, kind: PartKind): Promise<Part[]> {
  const rows = await service.list({})
  const parts = rows.map(async (row) => {
    const { name, id, owner, mine, isBlocked } = row
    if (isBlocked) return []
    const violin = distinctName(row, rows)
    const acceptsRole = row.isPending && row.role !== 'viewer' && violin !== name
    const show = await service.show({ name: id, here: true }).catch((error: unknown) => {
      // It was deleted meanwhile.
      if (error instanceof ViolinError && error.code === 'unknown-violin') return null
      throw error
    })
    return show === null
      ? []
      : partKinds[kind](show).map((part) => ({ violin, entity: part.name, name, owner, mine, acceptsRole }))
  })
  return (await Promise.all(parts)).flat()
}

function choices(targets: readonly Target[]): string {
  return someOf(targets.map(({ violin, entity }) => `${violin}/${entity}`))
}

/** Returns the entities that the owner of a VIOLIN can stop and start. */
export function ownMachines({ entities }: Show): ShowEntity[] {
  return entities.filter((entity) => isMachine(entity) && entity.by === null)
}
