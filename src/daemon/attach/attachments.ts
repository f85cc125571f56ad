/**
 * Attaches this host to vLANs while the command `violin attach` runs. The VIOLIN's record lists the attachment, so that
 * other hosts accept its frames. But only this host decides whether the port connects to one of its own devices.
 */
import type { MachineDriver } from '#core/spec/drivers.ts'
import { isAttached, usesDhcp } from '#core/layout/doors.ts'
import { errorData, ViolinError } from '#core/base/errors.ts'
import type { HostId, ViolinId } from '#core/base/ids.ts'
import type { ViolinView } from '#core/records/view.ts'
import { attachedEntity, freeName } from '#core/layout/attached-entity.ts'
import {
  addedNetworks,
  type AttachedNetworks,
  attachedNetworks,
  attachRemedy
} from '#core/networks/joined-subnets.ts'
import { listFirst } from '#core/base/list-first.ts'
import type { Spec, SpecEntity, SpecLan } from '#core/spec/spec.ts'
import type { AttachedRow, AttachRow } from '#api/results.ts'
import { cancellable } from '#api/cancellable.ts'
import { withoutRetryNotice } from '#core/status/reasons.ts'
import { usableRoutes } from '../doors/attached.ts'
import type { Doors } from '../doors/doors.ts'
import { assertHasDriver, assertLendsDriver } from '../peers/drivers.ts'
import type { HostParts } from '../peers/host-parts.ts'
import type { AddedEntity, Offers } from './offers.ts'
import type { Pointers } from '../status/pointers.ts'
import type { Reconciler } from '../runtime/reconciler.ts'
import { entityState } from '../status/show.ts'
import type { HostStatus, Statuses } from '../status/statuses.ts'
import type { Violins } from '../status/violins.ts'

/** Time limit for attaching this host. */
const attachTimeoutMs = 30_000
/** Time limit for starting a vHost. */
const vhostTimeoutMs = 120_000

/** What can delay an attachment, with the remedy. */
const obstacles = {
  record: ['the version that lists it has not arrived', 'check the connections with `violin hosts`'],
  device: ['its interface is not ready', 'see `violin events`'],
  vswitch: ['it reaches no vSwitch', 'check that the other hosts run, and that their UDP ports are open'],
  dhcp: ['no DHCP server answers', 'start one on the vLAN, or omit `--ip dhcp`']
} as const

export interface AttachmentsParts extends HostParts<'host' | 'records' | 'peers' | 'mesh' | 'eventLog'> {
  readonly doors: Doors
  readonly violins: Violins
  readonly offers: Offers
  readonly pointers: Pointers
  readonly statuses: Statuses
  readonly reconciler: Reconciler
}

export interface AttachRequest {
  readonly violin: string
  readonly lan: string
  /** Default: the next free address. */
  readonly ip?: string
}

interface Attachment {
  readonly violin: ViolinId
  readonly lan: string
  readonly entity: string
  readonly closing: AbortController
  readonly ended: Promise<void>
}

export class Attachments {
  readonly #parts: AttachmentsParts
  readonly #active = new Set<Attachment>()

  constructor(parts: AttachmentsParts) {
    this.#parts = parts
  }

  /**
   * Attaches this host to a vLAN and reports the progress. Detaches it when the caller ends the iteration or calls
   * {@link detach}.
   */
  attach(request: AttachRequest): AsyncIterableIterator<AttachRow> {
    return cancellable((closing) => this.#rows(request, closing))
  }

  /**
   * Detaches this host from the given vLANs. Resolves with their names when they are completely removed from this host.
   * Throws ViolinError.
   */
  async detach(name?: string, lan?: string): Promise<readonly string[]> {
    const { violins, records } = this.#parts
    const violinId = name === undefined ? null : violins.find(name).id
    const isRequested = (one: { readonly violin: ViolinId; readonly lan: string }): boolean =>
      (violinId === null || one.violin === violinId) && (lan === undefined || one.lan === lan)
    const matching = [...this.#active].filter(isRequested)
    const vhost = violinId === null || lan === undefined ? null : this.#entityOf(violinId, lan)
    if (vhost !== null && vhost.entity.by === this.#parts.host.identity.id && !isAttached(vhost.entity)) {
      await this.remove(vhost.violin.id, vhost.entity.name)
      return [`${vhost.violin.name}/${vhost.entity.name}`]
    }
    for (const { closing } of matching) closing.abort()
    await Promise.all(matching.map(({ ended }) => ended))
    const remaining = this.#stale().filter(({ violin, entity }) =>
      isRequested({ violin: violin.id, lan: entity.nics[0]?.lan ?? '' })
    )
    for (const { violin, entity } of remaining) await this.remove(violin.id, entity.name)
    const detached = [
      ...matching.map((one) => `${records.view.violins.get(one.violin)?.name}/${one.lan}`),
      ...remaining.map(({ violin, entity }) => `${violin.name}/${entity.nics[0]?.lan}`)
    ]
    if (detached.length > 0) return detached
    throw new ViolinError(
      'not-running-here',
      `this host is not attached to ${[name ?? 'any VIOLIN', ...(lan === undefined ? [] : [lan])].join('/')}`,
      'attach it: violin attach NAME/LAN'
    )
  }

  /**
   * Removes attachments from the records that an earlier run of the daemon left there. The entry in a private network
   * stays unless this host has left it, so that a restored host gets its address again.
   */
  async removeStale(hasLeft: (violin: ViolinId) => boolean): Promise<void> {
    const stale = this.#stale().filter(({ violin }) => violin.spec?.admit === undefined || hasLeft(violin.id))
    for (const { violin, entity } of stale)
      await this.remove(violin.id, entity.name).catch((error: unknown) =>
        this.#parts.eventLog.add('not-detached', violin, errorData(error).message)
      )
  }

  async *#rows(request: AttachRequest, closing: AbortController): AsyncGenerator<AttachRow, void, void> {
    const { host, doors, violins, offers } = this.#parts
    const { violin: name, lan } = request
    assertHasDriver(host, 'tap')
    const violin = await this.#find(request)
    const { id, spec } = violin
    offers.assertMayUse(violin, lan)
    if ([...this.#active].some((one) => one.violin === id && one.lan === lan))
      throw new ViolinError(
        'refused',
        `this host is already attached to ${name}/${lan}`,
        `detach it first: violin detach ${name}/${lan}`
      )
    const entity = freeName(spec as Spec, host.identity.name)
    const newEntity = attachedEntity(spec as Spec, { ...request, name: entity, host: host.identity.id })
    await usableRoutes(newEntity, lanOf(spec as Spec, lan))
    const ended = Promise.withResolvers<void>()
    const attachment: Attachment = { violin: id, lan, entity, closing, ended: ended.promise }
    this.#active.add(attachment)
    const agreed = attachedNetworks(newEntity, lanOf(spec as Spec, lan))
    doors.reserve(id, entity, { reach: [], isLeased: false, ...agreed })
    let isAdded = false
    const removed = new AbortController()
    let unlisten = (): void => undefined
    try {
      const guest = { ...guestOf(request), name: entity, driver: 'tap' as const }
      const version = await offers.addGuest(violins.find(id), guest)
      isAdded = true
      unlisten = this.#onRemoved(id, entity, version, () => removed.abort())
      yield { kind: 'step', text: `version ${version} is stored` }
      const ends = AbortSignal.any([closing.signal, removed.signal])
      const attached = await this.waitAttached(id, entity, ends)
      if (attached !== null) {
        yield attached
        yield* this.#warnOfAdded(attachment, agreed, ends)
      }
      if (!closing.signal.aborted)
        throw new ViolinError(
          'refused',
          'the owner of the VIOLIN detached this host',
          'ask the owner for a new offer'
        )
    } finally {
      unlisten()
      doors.release(id, entity)
      this.#active.delete(attachment)
      try {
        if (isAdded) await this.remove(id, entity)
      } finally {
        ended.resolve()
      }
    }
  }

  /** Reports each network that an owner adds to an attachment, until `ends` aborts. */
  async *#warnOfAdded(
    { violin: id, lan, entity }: Attachment,
    agreed: AttachedNetworks,
    ends: AbortSignal
  ): AsyncGenerator<AttachRow, void, void> {
    let reported: readonly string[] = []
    while (!ends.aborted) {
      const { promise: changed, resolve } = Promise.withResolvers<void>()
      const wake = (): void => resolve()
      using listeners = new DisposableStack()
      listeners.defer(this.#parts.records.onChange(wake))
      ends.addEventListener('abort', wake)
      listeners.defer(() => ends.removeEventListener('abort', wake))
      const now = this.#entityOf(id, entity)
      if (now !== null) {
        const { name, spec } = now.violin
        const nowLan = lanOf(spec as Spec, now.entity.nics[0]?.lan ?? '')
        const added = addedNetworks(agreed, attachedNetworks(now.entity, nowLan))
        const fresh = added.filter((one) => !reported.includes(one))
        reported = added
        const what = `an owner of ${name} added ${listFirst(fresh, 3)}; this host installs no route for that`
        if (fresh.length > 0) yield { kind: 'warning', text: `${what}; ${attachRemedy(name, lan)}` }
      }
      await changed
    }
  }

  /**
   * Starts a vHost of this host's owner on a vLAN that another owner offers; reports the progress until the vHost runs.
   */
  async *attachVhost(
    request: AttachRequest & { readonly vhost: string; readonly driver: MachineDriver }
  ): AsyncGenerator<AttachRow, void, void> {
    const { violins, statuses, host } = this.#parts
    const { violin: name, lan, vhost, driver } = request
    const violin = await this.#find(request)
    if (violins.isMine(violin))
      throw new ViolinError(
        'refused',
        `${violin.name} is your own VIOLIN`,
        `add ${vhost} to its topology file and run \`violin up FILE\``
      )
    assertLendsDriver(host, driver)
    const version = await this.#parts.offers.addGuest(violin, { ...guestOf(request), name: vhost, driver })
    yield { kind: 'step', text: `version ${version} is stored` }
    const signal = AbortSignal.timeout(vhostTimeoutMs)
    for await (const latest of statuses.follow([host.identity.id], violin.id, signal)) {
      const now = this.#entityOf(violin.id, vhost)
      if (now === null) continue
      const { state, reason } = entityState(now.violin, now.entity, latest)
      if (state === 'running' && isSwitched(latest.get(host.identity.id), lan))
        return yield { kind: 'done', text: `${vhost} runs on ${violin.name}/${lan}` }
      if (state === 'failed' || state === 'refused')
        throw new ViolinError(
          'boot-failed',
          `${vhost} did not start: ${reason}`,
          `remove it: violin detach ${name}/${vhost}`
        )
    }
    throw new ViolinError(
      'timeout',
      `${vhost} is not running after ${vhostTimeoutMs / 1_000} s`,
      `see \`violin show ${name}\``
    )
  }

  /** Finds the VIOLIN. Throws `not-owner` if it belongs to another owner who has not offered a vLAN to this host. */
  async #find({ violin: name, lan }: AttachRequest): Promise<ViolinView> {
    const { violins, pointers, peers, host } = this.#parts
    try {
      return violins.find(name)
    } catch (error: unknown) {
      if (!(error instanceof ViolinError) || error.code !== 'unknown-violin') throw error
      const plain = name.split('@')[0]
      const offer = `violin offer ${plain}/${lan} --to ${host.identity.name}`
      const owners = (await pointers.ownersOf(name)).map((owner) => peers.nameOf(owner)).toSorted()
      if (owners.length === 0)
        throw new ViolinError(
          'unknown-violin',
          error.message,
          `another owner must offer the vLAN first: ${offer}; create your own VIOLIN with \`violin up FILE\``
        )
      throw new ViolinError(
        'not-owner',
        `${plain} belongs to ${owners.join(', ')}, and ${lan} is not offered to this host`,
        `run on ${owners.join(' or ')} first: ${offer}`
      )
    }
  }

  /** Resolves when this host is attached. Returns null if `ends` aborts first. Throws ViolinError. */
  async waitAttached(
    id: ViolinId,
    name: string,
    ends: AbortSignal,
    isReopening = false
  ): Promise<AttachedRow | null> {
    const { statuses, host, doors } = this.#parts
    const signal = AbortSignal.any([ends, AbortSignal.timeout(attachTimeoutMs)])
    let obstacle: keyof typeof obstacles = 'record'
    for await (const latest of statuses.follow([host.identity.id], id, signal)) {
      const now = this.#entityOf(id, name)
      // If another owner signed the record, it may not have arrived yet.
      if (now === null) continue
      const { state, reason, again } = entityState(now.violin, now.entity, latest)
      if (isReopening && again) continue
      if (state === 'failed' || state === 'refused')
        throw new ViolinError(
          'boot-failed',
          `this host was not attached: ${withoutRetryNotice(reason)}`,
          'see `violin events`'
        )
      const device = doors.deviceOf(id, name)
      const [nic] = now.entity.nics
      const addresses = doors.addressesOf(id, name)
      obstacle = 'device'
      if (state !== 'running' || device === null || addresses === null) continue
      obstacle = 'vswitch'
      if (!isSwitched(latest.get(host.identity.id), nic?.lan ?? '')) continue
      obstacle = usesDhcp(now.entity, now.violin.spec?.lans ?? []) ? 'dhcp' : 'device'
      const ips = await Promise.race([addresses, onceAborted(signal)])
      if (ips === null) break
      return {
        kind: 'attached',
        violin: now.violin.name,
        lan: nic?.lan ?? '',
        entity: name,
        device,
        ips
      }
    }
    if (ends.aborted) return null
    const [reason, remedy] = obstacles[obstacle]
    throw new ViolinError(
      'timeout',
      `this host is not attached after ${attachTimeoutMs / 1_000} s: ${reason}`,
      remedy
    )
  }

  /**
   * Calls `onGone` when an entity that was added in `version` is removed from the record. Returns a function that stops
   * watching.
   */
  #onRemoved(id: ViolinId, name: string, version: number, onGone: () => void): () => void {
    const { records } = this.#parts
    let wasPresent = false
    const check = (): void => {
      const violin = records.view.violins.get(id)
      if (this.#entityOf(id, name) !== null) wasPresent = true
      // If another owner signed the version, it may not have arrived yet.
      else if (wasPresent || violin === undefined || violin.version > version) onGone()
    }
    const unlisten = records.onChange(check)
    check()
    return unlisten
  }

  #entityOf(id: ViolinId, name: string): { readonly violin: ViolinView; readonly entity: SpecEntity } | null {
    const violin = this.#parts.records.view.violins.get(id)
    const entity = violin?.spec?.entities.find((one) => one.name === name)
    return violin === undefined || entity === undefined ? null : { violin, entity }
  }

  /** Returns this host's attachments in the records that neither a command nor a network uses any more. */
  #stale(): { readonly violin: ViolinView; readonly entity: SpecEntity }[] {
    const { records, host, violins, doors } = this.#parts
    return [...records.view.violins.values()].flatMap((violin) =>
      (violin.spec?.entities ?? [])
        .filter((entity) => isAttached(entity) && entity.hosts[0] === host.identity.id)
        .filter(({ by }) => by === host.identity.id || violins.isMine(violin))
        .filter(({ name }) => !doors.isReserved(violin.id, name))
        .map((entity) => ({ violin, entity }))
    )
  }

  /** Removes an entity from the record, and waits until it is completely removed from this host. */
  async remove(id: ViolinId, name: string): Promise<void> {
    const { reconciler, doors, offers } = this.#parts
    reconciler.reconcile()
    const attachment = this.#entityOf(id, name)
    if (attachment !== null) await this.#waitForVersion(id, await offers.removeGuest(attachment.violin, name))
    await doors.waitIdle(id)
  }

  /** Resolves when this host has applied a version, or no longer runs any part of the VIOLIN. */
  async #waitForVersion(id: ViolinId, version: number): Promise<void> {
    const { statuses, host } = this.#parts
    const self: HostId = host.identity.id
    for await (const latest of statuses.follow([self], id, AbortSignal.timeout(attachTimeoutMs))) {
      const status = latest.get(self)
      const isOver = this.#parts.records.view.violins.get(id) === undefined
      if (isOver || (status != null && (status.runs === null || status.runs >= version))) return
    }
  }
}

function lanOf(spec: Spec, lan: string): SpecLan {
  return spec.lans.find(({ name }) => name === lan) as SpecLan
}

function onceAborted(signal: AbortSignal): Promise<null> {
  return new Promise((resolve) => {
    if (signal.aborted) resolve(null)
    signal.addEventListener('abort', () => resolve(null), { once: true })
  })
}

/** Returns whether a host knows the active vSwitch of a vLAN. Until then, its ports cannot reach other hosts. */
function isSwitched(status: HostStatus | null | undefined, lan: string): boolean {
  return status?.switches.some((one) => one.lan === lan && one.active !== null) === true
}

function guestOf({ lan, ip }: AttachRequest): Pick<AddedEntity, 'lan' | 'ip'> {
  return { lan, ...(ip === undefined ? {} : { ip }) }
}
