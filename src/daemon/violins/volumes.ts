/** Finds, lists and deletes the named volumes of this owner on all hosts. Remembers their hosts, so that `up` waits for one that is off. */
import type { Request } from '#api/methods.ts'
import type { Progress } from '#api/results.ts'
import type { VolumeList } from '#api/volumes.ts'
import { errorData, ViolinError } from '#core/base/errors.ts'
import type { HostId } from '#core/base/ids.ts'
import { chooseVolume, isCreator, isSameFiles, placesOf, type VolumePlace } from '#core/files/idle-volumes.ts'
import { trashDays } from '#core/files/trash.ts'
import { type IdleVolumes, namedVolumesOf, newlyMounted } from '#core/layout/volumes.ts'
import type { ViolinView } from '#core/records/view.ts'
import { nextVersion, type Topology } from '#core/spec/spec.ts'
import type { SpecVolume } from '#core/spec/volumes.ts'
import { asText } from '#store/codecs.ts'
import { Table } from '#store/table.ts'
import type { StoredVolume, StoredVolumes, VolumeQuestion } from '../files/stored-volumes.ts'
import type { HostParts } from '../peers/host-parts.ts'
import type { Violins } from '../status/violins.ts'
import { askHosts } from './ask-hosts.ts'

type Steps = AsyncGenerator<Progress, void, void>
type Found = StoredVolume & { readonly host: HostId }

interface Parts extends HostParts<'records' | 'peers' | 'store' | 'log'> {
  readonly self: HostId
  readonly violins: Violins
  readonly storedVolumes: StoredVolumes
}

export class Volumes {
  readonly #parts: Parts
  /** A {@link VolumePlace} as JSON, by `OWNER/VIOLIN/VOLUME`. */
  readonly #places: Table<string, string>

  constructor(parts: Parts) {
    this.#parts = parts
    this.#places = new Table(parts.store, 'volume-places', asText)
    const { records, log } = parts
    const remember = (violin: ViolinView): void => {
      this.#remember(violin).catch((error: unknown) =>
        log.warn('hosts of volumes not stored', { violin: violin.id, reason: errorData(error).message })
      )
    }
    // The former daemon can have ended between storing a record and storing its places.
    for (const violin of records.view.violins.values()) remember(violin)
    records.onChange((changed) => {
      const ids = changed.flatMap((record) =>
        record.kind === 'violin' || record.kind === 'runs' ? record.key : []
      )
      for (const [id, violin] of records.view.violins) if (ids.includes(id)) remember(violin)
    })
  }

  /**
   * Returns the idle volumes that a topology mounts, and warnings of those that are gone. Asks only this host and the remembered
   * ones, so that no other member can offer its own files. Throws ViolinError `timeout` if one of these may have a volume.
   */
  async findIdle(
    topology: Topology,
    existing: ViolinView | null
  ): Promise<{ idle: IdleVolumes; warnings: string[] }> {
    const { self, records, peers } = this.#parts
    const owner = existing?.ownerHost ?? self
    const places = newlyMounted(topology, existing?.spec ?? null).map(
      (name) => [name, this.#placeOf(owner, topology.name, name)] as const
    )
    const idle = new Map<string, Omit<SpecVolume, 'path'>>()
    const warnings: string[] = []
    if (places.length === 0) return { idle, warnings }
    const hosts = [self, ...places.flatMap(([, place]) => place?.hosts ?? [])]
    const { found, silent } = await this.#ask(
      { action: 'list', violin: topology.name, withSizes: false },
      hosts
    )
    const usable = found.filter(
      ({ scope, origin }) => scope === undefined && isCreator(records.view, owner, origin)
    )
    for (const [name, place] of places) {
      const volume = chooseVolume(
        usable.filter((one) => one.name === name && !one.isUndecided),
        place
      )
      const silentKeeper = silent.find((host) => host === place?.keeper)
      const hasLatestFiles =
        volume !== undefined && (place === undefined || isSameFiles(place.files[0], volume))
      const isLatest = hasLatestFiles && silentKeeper === undefined
      const awaited = silentKeeper ?? place?.hosts.find((host) => silent.includes(host))
      const undecided = usable.find((one) => one.name === name && one.isUndecided)?.host
      const missing = isLatest ? undefined : (awaited ?? undecided)
      if (missing !== undefined)
        throw new ViolinError(
          'timeout',
          `the volume ${name} is on ${peers.nameOf(missing)}, which ${missing === awaited ? 'does not answer' : 'waits for its former host'}`,
          `start that host, or give the volume up: violin volumes remove ${topology.name}/${name}`
        )
      if (volume !== undefined) {
        const { violin, since, format, host: keptOn } = volume
        const files = violin === existing?.id ? { since } : { since: nextVersion, from: { violin, since } }
        idle.set(name, { name, format, keptOn, ...files })
      } else if (place !== undefined && place.hosts.length > 0)
        warnings.push(`no host has the volume ${name} any more, so it begins empty`)
    }
    return { idle, warnings }
  }

  async list({ violin }: Request<'volumes'>): Promise<VolumeList> {
    const { peers } = this.#parts
    const { found, silent } = await this.#ask({ action: 'list', withSizes: true, ...(violin && { violin }) })
    const volumes = found.map(({ origin, name, host, bytes, machines }) => ({
      violin: origin.name,
      name,
      host: peers.nameOf(host),
      bytes,
      machines
    }))
    return { volumes, unreachable: silent.map((host) => peers.nameOf(host)) }
  }

  /** Deletes this owner's volumes. Deletes those of others on this host only if the owner has none of that name. */
  async *remove({ violin, name }: Request<'removeVolumes'>): Steps {
    const { self, records } = this.#parts
    const { found, silent } = await this.#ask({ action: 'list', violin, withSizes: false })
    const isWanted = (volume: string): boolean => name === undefined || volume === name
    const named = found.filter((one) => isWanted(one.name))
    const own = named.filter(({ origin }) => isCreator(records.view, self, origin))
    const remembered = this.#rememberedOf(self, violin).filter(isWanted)
    const isOwn = own.length + remembered.length > 0 || name === undefined
    if (!isOwn && named.length === 0)
      throw new ViolinError(
        'refused',
        `no reachable host has the volume ${violin}/${name}`,
        'see `violin volumes`'
      )
    const current = records.view.violins
      .values()
      .find((one) => one.name === violin && one.ownerHost === self && one.spec !== null)
    const mounted = namedVolumesOf(current?.spec ?? null)
    if (name !== undefined && mounted.has(name))
      throw new ViolinError(
        'refused',
        `a machine of ${violin} mounts the volume ${name}`,
        `remove the mount first, or use \`violin down ${violin} --volumes\``
      )
    const idle =
      isOwn && name === undefined ? own.filter(({ machines }) => machines.length === 0) : isOwn ? own : named
    yield* this.#removeFound(idle, true)
    yield* this.#forget(
      self,
      violin,
      remembered.filter((one) => !mounted.has(one)),
      silent
    )
    yield { kind: 'done', text: `removed ${idle.length === 1 ? '1 volume' : `${idle.length} volumes`}` }
  }

  /** Runs the deletion of a VIOLIN, and then deletes its named volumes as the request says, or names them. */
  async *withDeletion(
    { name, volumes, trash = true }: Request<'delete'>,
    deletion: AsyncIterable<Progress>
  ): Steps {
    const { records, violins } = this.#parts
    const violin = violins.findOwned(name)
    await this.#remember(violin)
    const mounted = [...namedVolumesOf(violin.spec).values()].filter(({ scope }) => scope === undefined)
    const names =
      volumes === 'all'
        ? this.#rememberedOf(violin.ownerHost, violin.name)
        : mounted.flatMap((one) => (volumes === 'created' && one.from === undefined ? one.name : []))
    for await (const row of deletion) {
      if (row.kind === 'done' && names.length > 0) {
        const hosts = names.flatMap((one) => this.#placeOf(violin.ownerHost, violin.name, one)?.hosts ?? [])
        const { found, silent } = await this.#ask(
          { action: 'list', violin: violin.name, withSizes: false },
          hosts
        )
        const own = found.filter(
          (one) => names.includes(one.name) && isCreator(records.view, violin.ownerHost, one.origin)
        )
        yield* this.#removeFound(own, trash)
        yield* this.#forget(violin.ownerHost, violin.name, names, silent)
      }
      if (row.kind === 'done' && volumes === undefined && mounted.length > 0)
        yield {
          kind: 'step',
          text: `the next \`up\` gets its named volumes again; see \`violin volumes ${violin.name}\``
        }
      yield row
    }
  }

  async *#removeFound(volumes: readonly Found[], keeps: boolean): Steps {
    const { storedVolumes, peers } = this.#parts
    for (const { host, violin, name, since, origin } of volumes) {
      const what = `the volume ${origin.name}/${name}`
      await storedVolumes
        .ask(host, { action: 'remove', volume: { violin, name, since }, keeps })
        .catch((error: unknown) => {
          const { code, message, remedy } = errorData(error)
          throw new ViolinError(code, `${peers.nameOf(host)} has not removed ${what}: ${message}`, remedy, {
            cause: error
          })
        })
      const text = keeps
        ? `moved ${what} to the trash for up to ${trashDays} days; see \`violin trash\``
        : `deleted ${what}`
      yield { kind: 'step', text }
    }
  }

  /** The next `up` creates these volumes again, whatever a host that is off still has. */
  async *#forget(owner: HostId, violin: string, names: readonly string[], silent: readonly HostId[]): Steps {
    for (const name of names) {
      const host = this.#placeOf(owner, violin, name)?.hosts.find((one) => silent.includes(one))
      await this.#places.set(
        `${owner}/${violin}/${name}`,
        JSON.stringify({ hosts: [], files: [] } satisfies VolumePlace)
      )
      if (host !== undefined)
        yield {
          kind: 'warning',
          text: `${this.#parts.peers.nameOf(host)} did not answer, so it keeps the files of ${violin}/${name} until: violin volumes remove ${violin}`
        }
    }
  }

  async #remember(violin: ViolinView): Promise<void> {
    const { id, name, spec, runs, ownerHost } = violin
    if (
      spec?.entities.some(({ volumes }) => volumes !== undefined) !== true ||
      !this.#parts.violins.isMine(violin)
    )
      return
    const places = placesOf(id, spec, runs, (volume) => this.#placeOf(ownerHost, name, volume))
    await Promise.all(
      Array.from(places, ([volume, place]) =>
        this.#places.update(`${ownerHost}/${name}/${volume}`, JSON.stringify(place))
      )
    )
  }

  #placeOf(owner: HostId, violin: string, volume: string): VolumePlace | undefined {
    const text = this.#places.get(`${owner}/${violin}/${volume}`)
    return text === undefined ? undefined : (JSON.parse(text) as VolumePlace)
  }

  /** Returns the names of the volumes that a VIOLIN has had, except deleted ones. */
  #rememberedOf(owner: HostId, violin: string): string[] {
    const prefix = `${owner}/${violin}/`
    const names = this.#places
      .all()
      .flatMap(([key]) => (key.startsWith(prefix) ? key.slice(prefix.length) : []))
    return names.filter((name) => this.#placeOf(owner, violin, name)?.hosts.length !== 0)
  }

  async #ask(
    question: VolumeQuestion,
    among?: readonly HostId[]
  ): Promise<{ found: Found[]; silent: HostId[] }> {
    const { self, records, storedVolumes } = this.#parts
    const hasVolumes = (host: HostId): boolean => host === self || records.hasCapability(host, 'thisRelease')
    const hosts = among ?? [self, ...records.view.members.keys()].filter(hasVolumes)
    return askHosts(this.#parts, hosts, (host) => storedVolumes.ask(host, question))
  }
}
