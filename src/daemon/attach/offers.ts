/**
 * Offers vLANs to other owners, who can add entities to them (guests). Guests are part of the VIOLIN's record, which
 * only its owner can sign. Therefore, a member asks the owner's host to add its guests. The mesh connection
 * authenticates the member.
 */
import * as z from 'zod'
import { withEntity, withOffer, withoutEntity, withoutOffer } from '#core/layout/doors.ts'
import { ViolinError } from '#core/base/errors.ts'
import { nearestNames } from '#core/base/suggest.ts'
import { hex256, type HostId, type ViolinId } from '#core/base/ids.ts'
import { type ImageHash, isImageHash } from '#core/spec/image.ts'
import { isName, maxNameLength } from '#core/base/name.ts'
import type { ViolinView } from '#core/records/view.ts'
import { attachedEntity } from '#core/layout/attached-entity.ts'
import { type DriverName, drivers, driverTraits } from '#core/spec/drivers.ts'
import type { Spec, SpecLan } from '#core/spec/spec.ts'
import type { Progress } from '#api/results.ts'
import { answerTimeout } from '#mesh/limits/answer-timeout.ts'
import type { Images } from '../images/images.ts'
import type { HostParts } from '../peers/host-parts.ts'
import { findMember } from '../peers/peers.ts'
import type { ViolinEditor } from '../violins/editor.ts'
import type { Violins } from '../status/violins.ts'
import { jsonProtocol } from '../local/wire.ts'

/**
 * Maximum number of guests per host in one VIOLIN. Each guest takes space in the record.
 */
const maxGuests = 64
/** Time limit for the owner's host to sign a new version and to send it to all hosts. */
const signTimeoutMs = 20_000

/** An entity to add to a vLAN. */
export interface AddedEntity {
  readonly name: string
  readonly driver: DriverName
  readonly lan: string
  /** Default: the next free address. */
  readonly ip?: string
  /** Hash of the guest owner's image `router`, if the guest starts from it. */
  readonly image?: ImageHash
}

const question = z.strictObject({
  violin: z.string().regex(hex256),
  put: z
    .strictObject({
      name: z.string().refine(isName, 'no name'),
      driver: z.enum(drivers),
      lan: z.string().max(64),
      ip: z.string().max(64).optional(),
      image: z.string().refine(isImageHash, 'no hash').optional()
    })
    .nullable(),
  /** Name of the guest to remove. */
  take: z.string().max(64).nullable()
})
const done = z.strictObject({ version: z.number() })
const protocol = jsonProtocol('offered', question, done)

export interface OffersParts extends HostParts<'records' | 'peers' | 'mesh'> {
  readonly self: HostId
  readonly violins: Violins
  readonly changes: ViolinEditor
  readonly images: Pick<Images, 'findByName'>
}

export class Offers {
  readonly #parts: OffersParts

  constructor(parts: OffersParts) {
    this.#parts = parts
    protocol.serve(parts.mesh, async ({ violin: id, put, take }, from) => {
      const violin = id as ViolinId
      if (put !== null) return { version: await this.#addGuestHere(violin, put as AddedEntity, from) }
      return { version: await this.#removeGuestHere(violin, take ?? '', from) }
    })
  }

  /** Offers a vLAN to the owner of another host, or withdraws the offer with all its guests. Throws ViolinError. */
  async *offer(
    name: string,
    lan: string,
    ownerName: string,
    withdraw: boolean
  ): AsyncGenerator<Progress, void, void> {
    const { violins, changes, records, peers } = this.#parts
    const to = findMember(ownerName, records).id
    const previous = violins.find(name)
    const violin = await changes.change(name, (spec) => {
      assertLan(spec, lan)
      return withdraw ? withoutOffer(spec, { lan, to }) : withOffer(spec, { lan, to })
    })
    yield* changes.distribute(violin, previous)
    const text = withdraw ? 'is no longer offered to' : 'is offered to'
    yield { kind: 'done', text: `${violin.name}/${lan} ${text} ${peers.nameOf(to)}` }
  }

  /**
   * Throws ViolinError `unknown-lan`, or `not-owner` if a vLAN neither belongs to this host's owner nor is offered to
   * it.
   */
  assertMayUse(violin: ViolinView, lan: string): void {
    const { self, violins, peers } = this.#parts
    assertLan(violin.spec as Spec, lan)
    if (violins.isMine(violin) || isOffered(violin.spec as Spec, lan, self)) return
    throw new ViolinError(
      'not-owner',
      `${violin.name} belongs to ${peers.nameOf(violin.ownerHost)}, and ${lan} is not offered to this host`,
      `run on ${peers.nameOf(violin.ownerHost)} first: violin offer ${violin.name}/${lan} --to ${peers.nameOf(self)}`
    )
  }

  /**
   * Adds an entity to a vLAN that belongs to this host's owner or is offered to it; returns the version. Throws
   * ViolinError.
   */
  async addGuest(violin: ViolinView, guest: AddedEntity): Promise<number> {
    const { self, violins } = this.#parts
    this.assertMayUse(violin, guest.lan)
    if (!isName(guest.name))
      throw new ViolinError(
        'refused',
        `${JSON.stringify(guest.name)} is not a valid name for a vHost`,
        `use letters a-z, digits and hyphens, at most ${maxNameLength}`
      )
    const image = await this.#routerImage()
    if (violins.isMine(violin)) return this.#change(violin.id, (spec) => withGuest(spec, guest, self, image))
    const { ipv6 } = (violin.spec as Spec).lans.find(({ name }) => name === guest.lan) as SpecLan
    const guestImage =
      driverTraits[guest.driver].loadsIpv6FromImage && ipv6 !== undefined && image !== undefined
        ? { image }
        : {}
    return this.#askOwner(violin, { put: { ...guest, ...guestImage }, take: null })
  }

  /** Removes an entity that was added with {@link addGuest}. Throws ViolinError. */
  removeGuest(violin: ViolinView, entity: string): Promise<number> {
    if (this.#parts.violins.isMine(violin))
      return this.#change(violin.id, (spec) => withoutEntity(spec, entity))
    return this.#askOwner(violin, { put: null, take: entity })
  }

  async #addGuestHere(violin: ViolinId, guest: AddedEntity, from: HostId): Promise<number> {
    const image = guest.image ?? (await this.#routerImage())
    return this.#change(violin, (spec) => {
      assertLan(spec, guest.lan)
      const guestsOfHost = spec.entities.filter(({ by }) => by === from)
      if (!isOffered(spec, guest.lan, from))
        throw new ViolinError(
          'not-owner',
          `${guest.lan} is not offered to this host`,
          'ask the owner of the VIOLIN for an offer'
        )
      if (guestsOfHost.length >= maxGuests)
        throw new ViolinError(
          'refused',
          `this host has reached the limit of ${guestsOfHost.length} attachments to offered vLANs`,
          'detach one first'
        )
      return withGuest(spec, guest, from, image, from)
    })
  }

  #removeGuestHere(violin: ViolinId, name: string, from: HostId): Promise<number> {
    return this.#change(violin, (spec) => {
      const entity = spec.entities.find((one) => one.name === name)
      if (entity === undefined) return spec
      if (entity.by === from) return withoutEntity(spec, name)
      throw new ViolinError('not-owner', `${name} belongs to another owner`, 'ask that owner')
    })
  }

  async #routerImage(): Promise<ImageHash | undefined> {
    return (await this.#parts.images.findByName(['router'])).get('router')
  }

  async #change(id: ViolinId, edit: (spec: Spec) => Spec): Promise<number> {
    const { changes, records } = this.#parts
    const previous = records.view.violins.get(id)
    const violin = await changes.change(id, edit)
    // Hosts that are unreachable now receive the new version later.
    for await (const _ of changes.distribute(violin, previous ?? null)) continue
    return violin.version
  }

  async #askOwner(
    violin: ViolinView,
    request: Omit<z.infer<typeof question>, 'violin'> | { readonly put: AddedEntity; readonly take: null }
  ): Promise<number> {
    const { mesh, peers, violins } = this.#parts
    const { ownerHost, id } = violin
    const host = [ownerHost, ...violins.actingOwners(violin)].find((one) => mesh.isMember(one)) ?? ownerHost
    await peers.connect(host)
    const signal = answerTimeout(signTimeoutMs)
    return (await protocol.ask(mesh, host, { violin: id, ...request }, signal)).version
  }
}

function withGuest(
  spec: Spec,
  guest: AddedEntity,
  host: HostId,
  routerImage: ImageHash | undefined,
  by?: HostId
): Spec {
  assertLan(spec, guest.lan)
  if ([...spec.entities, ...spec.lans].some(({ name }) => name === guest.name))
    throw new ViolinError(
      'name-taken',
      `${spec.name} already uses the name ${guest.name}`,
      'choose another name'
    )
  const { name, driver, lan, ip } = guest
  const attaching = { name, driver, lan, host, routerImage, ...(ip === undefined ? {} : { ip }) }
  return withEntity(spec, attachedEntity(spec, by === undefined ? attaching : { ...attaching, by }))
}

function isOffered(spec: Spec, lan: string, to: HostId): boolean {
  return spec.offers?.some((one) => one.lan === lan && one.to === to) === true
}

function assertLan(spec: Spec, lan: string): void {
  if (spec.lans.some(({ name }) => name === lan)) return
  throw new ViolinError(
    'unknown-lan',
    `${spec.name} has no vLAN ${lan}`,
    `choose one of ${nearestNames(lan, spec.lans)}`
  )
}
