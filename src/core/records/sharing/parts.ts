/**
 * Splits a spec into the parts that owners can change independently: its settings, its faults, and each vLAN, list of candidates
 * for a vSwitch, entity, link and offer. The name of a part is also its description for people.
 */
import type { HostId } from '../../base/ids.ts'
import { isDeepEqual } from '../../spec/equality.ts'
import type { LinkSettings } from '../../spec/link.ts'
import type { PathRule } from '../../spec/path-rules.ts'
import type { Offer, Spec, SpecEntity, SpecLan } from '../../spec/spec.ts'
import { withoutKeepers } from '../../spec/spec.ts'

export type Part =
  | { readonly kind: 'settings'; readonly value: Omit<Spec, 'lans' | 'entities' | 'offers' | 'faults'> }
  /** Null: there are none. */
  | { readonly kind: 'faults'; readonly value: readonly PathRule[] | null }
  | { readonly kind: 'lan'; readonly value: Omit<SpecLan, 'hosts'> }
  | { readonly kind: 'vswitch'; readonly value: readonly HostId[] }
  | { readonly kind: 'entity'; readonly value: SpecEntity }
  /** Null: the vNIC has no impairments. */
  | { readonly kind: 'link'; readonly value: LinkSettings | null }
  | { readonly kind: 'offer'; readonly value: Offer }

export type Parts = ReadonlyMap<string, Part>

export function entityPart(name: string): string {
  return `entity ${name}`
}

export function linkPart(entity: string, nic: string): string {
  return `link ${entity}:${nic}`
}

export function offerPart({ lan, to }: Offer): string {
  return `offer ${lan} ${to}`
}

function vswitchPart(lan: string): string {
  return `vSwitch ${lan}`
}

export function partsOf({ lans, entities, offers = [], faults, ...settings }: Spec): Parts {
  const parts = new Map<string, Part>([
    ['settings', { kind: 'settings', value: settings }],
    ['faults', { kind: 'faults', value: faults ?? null }]
  ])
  for (const { hosts, ...lan } of lans) {
    parts.set(`vLAN ${lan.name}`, { kind: 'lan', value: lan })
    parts.set(vswitchPart(lan.name), { kind: 'vswitch', value: hosts })
  }
  for (const entity of entities) {
    const nics = entity.nics.map((nic) => {
      const { link: _, ...plain } = nic
      return plain
    })
    parts.set(entityPart(entity.name), { kind: 'entity', value: { ...entity, nics } })
    for (const { name, link = null } of entity.nics)
      parts.set(linkPart(entity.name, name), { kind: 'link', value: link })
  }
  for (const offer of offers) parts.set(offerPart(offer), { kind: 'offer', value: offer })
  return parts
}

/** Reverses {@link partsOf}. Ignores links without a vNIC, and candidates without a vLAN. */
export function specOf(parts: Parts): Spec {
  const all = [...parts.values()]
  const lans = all.flatMap(({ kind, value }): SpecLan[] => {
    if (kind !== 'lan') return []
    const vswitch = parts.get(vswitchPart(value.name))
    return [{ ...value, hosts: vswitch?.kind === 'vswitch' ? vswitch.value : [] }]
  })
  const entities = all.flatMap(({ kind, value }): SpecEntity[] => {
    if (kind !== 'entity') return []
    const nics = value.nics.map((nic) => {
      const link = parts.get(linkPart(value.name, nic.name))
      return link?.kind === 'link' && link.value !== null ? { ...nic, link: link.value } : nic
    })
    return [{ ...value, nics }]
  })
  const offers = all.flatMap(({ kind, value }) => (kind === 'offer' ? [value] : []))
  const [settings] = all.flatMap(({ kind, value }) => (kind === 'settings' ? [value] : []))
  const [faults] = all.flatMap(({ kind, value }) => (kind === 'faults' && value !== null ? [value] : []))
  return {
    ...(settings as Spec),
    lans,
    entities,
    ...(offers.length === 0 ? {} : { offers }),
    ...(faults && { faults })
  }
}

/** Returns whether an operator may change a part. Such a change contradicts no other. */
export function isOperable(part: Part | undefined): boolean {
  return part?.kind === 'link' || part?.kind === 'faults'
}

/** Compares two values of a part. Ignores the hosts of files. */
export function isSamePart(a: Part | undefined, b: Part | undefined): boolean {
  const comparable = (part: Part | undefined): unknown =>
    part?.kind === 'entity' ? withoutKeepers(part.value) : (part?.value ?? null)
  return isDeepEqual(comparable(a), comparable(b))
}
