/** Converts a Compose project to the content of a topology file. */
import { findByName } from '#core/base/find-by-name.ts'
import { referenceRemedy } from '#core/spec/image-reference.ts'
import { specLimits } from '#core/spec/limits.ts'
import { isVariableName } from '#core/spec/programs.ts'
import type { Condition, ServiceSettings } from '#core/spec/service-words.ts'
import type { Written } from '#core/spec/word-types.ts'
import type { ContainerSettings } from '#core/spec/words.ts'
import type { FileEntity, FileNic, TopologyFile } from '#topology/schema.ts'
import type { Path } from '#topology/yaml/source.ts'
import { imageReference } from '../../container.ts'
import { Builds } from './builds.ts'
import { contentOf, type Copied, Derived, type Draft, originOf, type Parts, withoutUnset } from './draft.ts'
import { extensionKey } from './extension.ts'
import type { ImageBuild } from './image-build.ts'
import { lansOf } from './lans.ts'
import { readAliases, chooseNames, localAliasesOf, type Names } from './names.ts'
import { Placing, type PlacingOptions } from './placing.ts'
import type { Attachment, Port, Project, Service } from './project.ts'
import type { ComposeReader } from './reader.ts'
import { type FileVolume, Storage, type StoragePlaces, type StorageWords } from './storage.ts'
import { type Choice, chosenServices } from './choice.ts'
import { isLongAlias } from '#core/spec/aliases.ts'

/** Memory of a virtual machine whose service has no limit, and what its kernel needs beside a limit. */
const serviceMemoryMiB = 512
const kernelMemoryMiB = 64

export interface ConvertOptions extends Pick<StoragePlaces, 'base' | 'filesFolder'>, PlacingOptions {
  readonly choice?: Choice | undefined
}

export interface Converted {
  /** The values from `x-violin:` are not checked yet. */
  readonly content: Written<TopologyFile>
  readonly storage: Pick<Storage, 'files'>
  /** Those of the chosen services. */
  readonly builds: readonly ImageBuild[]
  /** The machines of each chosen service. */
  readonly chosen: ReadonlyMap<string, readonly string[]>
  /** The machines of the other services. */
  readonly others: readonly string[]
  readonly inactive: Project['inactive']
  /** The vLANs of the networks that are not `internal`. */
  readonly outerLans: readonly string[]
  /** The published ports, in the form of a jetway, whose port of the host only stands for a free one. */
  readonly anyPorts: ReadonlySet<string>
  /** Returns the place in the Compose file from which a part of the content comes. */
  readonly originOf: (path: Path) => Path
}

/** A machine of a topology file, with the exact types of the keywords that the conversion writes. */
interface Machine
  extends Omit<FileEntity, keyof ContainerSettings>, Omit<ContainerSettings, 'volumes' | 'readOnly'> {
  readonly on?: string | null
  readonly volumes?: readonly string[] | Readonly<Record<string, FileVolume>>
  readonly readonly?: readonly string[]
  readonly after?: readonly string[]
  readonly alias?: readonly string[]
  readonly dependsOn?: Readonly<Record<string, Condition>>
}

/** The reader gets the problems of the conversion. */
export function convertProject(reader: ComposeReader, project: Project, options: ConvertOptions): Converted {
  return new Conversion(reader, project, options).result(options.choice)
}

class Conversion {
  readonly #reader: ComposeReader
  readonly #project: Project
  readonly #placing: Placing
  readonly #names: Names
  readonly #aliases: ReadonlyMap<Service, readonly string[]>
  readonly #storage: Storage
  readonly #builds: Builds
  readonly #anyPorts = new Set<string>()
  /** The service that has each published port. */
  readonly #published: { readonly port: Port; readonly service: string }[] = []

  constructor(reader: ComposeReader, project: Project, options: ConvertOptions) {
    this.#reader = reader
    this.#project = project
    this.#placing = new Placing(project, options)
    const machines = project.services.reduce((sum, { replicas }) => sum + replicas, 0)
    if (machines > specLimits.entities)
      throw reader.errorAt(
        ['services'],
        `its ${machines} machines exceed the limit of ${specLimits.entities}`,
        'use fewer replicas'
      )
    this.#names = chooseNames(project)
    this.#builds = new Builds(project, this.#names)
    this.#aliases = readAliases(reader, project)
    const running = project.services.filter(({ replicas }) => replicas > 0)
    this.#storage = new Storage(reader, running, {
      ...options,
      hostOf: (service) => this.#placing.hostOf(service),
      failsOver: (service) => this.#placing.failsOver(service) && !this.#placing.keeps(service, service.name),
      project: project.name
    })
  }

  result(choice: Choice = { services: [] }): Converted {
    const { name, services, networks, extension } = this.#project
    const chosen = chosenServices(this.#project, choice)
    const machines = services.flatMap((service) =>
      this.#machinesOf(service.name).map((name) => [name, this.#machineOf(service, name)] as const)
    )
    const hosts = this.#withEntries(Object.fromEntries(machines), extension.hosts)
    const lans = this.#withEntries(lansOf(this.#project, this.#names), extension.lans)
    const draft: Parts<TopologyFile> = { ...extension, name, lans, hosts }
    return {
      content: contentOf(draft) as Written<TopologyFile>,
      storage: this.#storage,
      builds: this.#builds.of(chosen),
      chosen: new Map(chosen.map((service) => [service.name, this.#machinesOf(service.name)])),
      others: services.flatMap((service) => (chosen.includes(service) ? [] : this.#machinesOf(service.name))),
      inactive: this.#project.inactive,
      outerLans: networks.flatMap((network) =>
        network.isInternal ? [] : (this.#names.lans.get(network.name) ?? [])
      ),
      anyPorts: this.#anyPorts,
      originOf: (path) => originOf(draft, path) ?? [extensionKey, ...path]
    }
  }

  /** Adds the user's own machines or vLANs to the converted ones. */
  #withEntries<T>(converted: Record<string, T>, written: Copied | undefined): Record<string, T | Copied> {
    const entries = written?.entries ?? {}
    for (const [name, { path }] of Object.entries(entries))
      if (Object.hasOwn(converted, name))
        this.#reader.refuse(
          path,
          `${name} is also a service or a network`,
          'move its keywords to `x-violin:` there'
        )
    return { ...converted, ...entries }
  }

  #machinesOf(service: string): readonly string[] {
    return this.#names.machines.get(service) ?? []
  }

  #machineOf(service: Service, name: string): Draft<Machine> {
    const { path, extension } = service
    const { link, ...words } = extension
    const from = <T>(key: string, value: T): Derived<T> => new Derived([...path, key], value)
    const on = this.#placing.hostOf(service)
    const driver = this.#placing.driverOf(service, name)
    const memory = memoryOf(service, typeof driver === 'string' ? driver : driver.text)
    const { files, shared, volumes, tmpfs, readOnly, permissions } = this.#storage.wordsOf(service, name)
    const env = this.#environmentOf(service)
    const keeps = this.#keeps(service, name, Object.keys(volumes))
    const aliases = this.#aliasesOf(service, name)
    const machine: Parts<Machine> = {
      image: from('image', this.#imageOf(service)),
      driver,
      on: this.#placing.written(service, 'on') ?? on,
      keep: this.#placing.written(service, 'keep') ?? (keeps && 'until-change'),
      memory: this.#placing.written(service, 'memory') ?? from('mem_limit', memory),
      entrypoint: from('entrypoint', service.entrypoint),
      command: from('command', service.command),
      user: from('user', service.user),
      workdir: from('working_dir', service.workdir),
      hostname: from('hostname', service.hostname),
      respawn: service.respawn,
      service: new Derived(path, this.#settingsOf(service)),
      dependsOn: from('depends_on', this.#conditionsOf(service)),
      // A file such as /etc/dnsmasq.conf is for the image's own program.
      services: 'none',
      nics: service.attachments.map((attachment) => this.#nicOf(attachment, link)),
      ports: from(
        'ports',
        service.ports.flatMap((port) => this.#publish(port, service, name))
      ),
      ...words,
      after: new Derived(words.after?.path ?? [...path, 'depends_on'], this.#predecessorsOf(service)),
      alias: new Derived(words.alias?.path ?? path, [...aliases, ...(words.alias?.items ?? [])]),
      volumes: new Derived(
        words.volumes?.path ?? [...path, 'volumes'],
        volumesWord(volumes, words.volumes, keeps)
      ),
      tmpfs: new Derived(words.tmpfs?.path ?? path, [...tmpfs, ...(words.tmpfs?.items ?? [])]),
      readonly: new Derived(words.readonly?.path ?? path, [...readOnly, ...(words.readonly?.items ?? [])]),
      permissions: new Derived(words.permissions?.path ?? path, {
        ...permissions,
        ...words.permissions?.entries
      }),
      env: new Derived(words.env?.path ?? [...path, 'environment'], env),
      files: new Derived(words.files?.path ?? path, { ...files, ...words.files?.entries }),
      shared: new Derived(words.shared?.path ?? path, { ...shared, ...words.shared?.entries })
    }
    return new Derived(path, withoutUnset(machine, ['entrypoint', 'command', 'service']))
  }

  /** Without `container_name:`, Compose names a container after the project, the service and the replica. */
  #aliasesOf(service: Service, machine: string): string[] {
    const container = `${this.#project.name}-${service.name}-${this.#machinesOf(service.name).indexOf(machine) + 1}`
    const numbered = service.containerName === undefined && isLongAlias(container) ? [container] : []
    return [...new Set([...(this.#aliases.get(service) ?? []), ...numbered])].filter(
      (alias) => alias !== machine
    )
  }

  #nicOf({ network, ip, ipv6, path }: Attachment, link: Copied | undefined): Draft<FileNic> {
    return new Derived(path, withoutUnset({ lan: this.#names.lans.get(network), ip, ipv6, link }))
  }

  #predecessorsOf({ dependencies, extension }: Service): (string | Copied)[] {
    const all = [
      ...dependencies.flatMap(({ service }) => this.#machinesOf(service)),
      ...(extension.after?.items ?? [])
    ]
    return [...new Map(all.map((name) => [contentOf(name), name])).values()]
  }

  #environmentOf(service: Service): Record<string, string | Copied> {
    const env = {
      ...Object.fromEntries([...service.environment].filter(([name]) => isVariableName(name))),
      ...service.extension.env?.entries
    }
    if (Object.keys(env).length > specLimits.env)
      this.#reader.refuse(
        service.path,
        `${service.name} has over ${specLimits.env} variables`,
        'remove those that it does not need'
      )
    return env
  }

  #keeps(service: Service, machine: string, volumes: readonly string[]): boolean {
    const keeps = this.#placing.keeps(service, machine)
    if (volumes.length > 0 && !keeps && this.#placing.written(service, 'snapshot') === undefined)
      this.#reader.refuse(
        [...service.path, 'volumes'],
        `without \`keep:\`, ${service.name} would lose its volumes`,
        'let it keep its files, or remove the volumes'
      )
    return keeps
  }

  #imageOf(service: Service): string | undefined {
    const { image, path, extension, name } = service
    const built = this.#builds.imageOf(service)
    if (built !== undefined) return built
    if (image === undefined) {
      // A key with a mistake has its own problem.
      if (extension.image === undefined && !this.#reader.has([...path, 'image']))
        this.#reader.refuse(path, `${name} has neither \`image:\` nor \`build:\``, 'add one')
      return undefined
    }
    const reference = imageReference(image)
    if (reference === null)
      this.#reader.refuse(
        [...path, 'image'],
        `${JSON.stringify(image)} is not a valid container image`,
        referenceRemedy
      )
    return reference ?? undefined
  }

  #settingsOf(service: Service): Parts<ServiceSettings> {
    const { settings, environment, path } = service
    const rows = [...environment].flatMap(([name, value]) => (isVariableName(name) ? [] : `${name}=${value}`))
    const localAliases = localAliasesOf(service, this.#names)
    return {
      ...settings,
      ...(rows.length > 0 && { env: new Derived([...path, 'environment'], rows) }),
      ...(localAliases.length > 0 && { localAliases: new Derived([...path, 'networks'], localAliases) })
    }
  }

  /** A link to a service must not weaken the condition of `depends_on:`, which comes first. */
  #conditionsOf({ dependencies }: Service): Record<string, Condition> {
    for (const { service, condition } of dependencies) {
      const job = ['completed', 'ended'].includes(condition)
        ? findByName(this.#project.services, service)
        : undefined
      if (job?.respawn === 'always')
        this.#reader.refuse(
          [...job.path, 'restart'],
          `${service} always restarts, but others wait for its end`,
          'write `restart: on-failure`'
        )
    }
    const entries = dependencies.flatMap(({ service, condition }) =>
      this.#machinesOf(service).map((machine) => [machine, condition] as const)
    )
    return Object.fromEntries(entries.toReversed())
  }

  /** Returns a port in the form of a machine's `ports:`; none: it cannot be published. */
  #publish(wanted: Port, service: Service, machine: string): string[] {
    const isFree = (one: Port): boolean => !this.#published.some((other) => isSamePort(other.port, one))
    const port = wanted.choices?.map((published) => ({ ...wanted, published })).find(isFree) ?? wanted
    const { address, protocol, target, path } = port
    const host =
      address === undefined || address === '0.0.0.0'
        ? ''
        : address.includes(':')
          ? `[${address}]:`
          : `${address}:`
    const end = `${target}${protocol === 'udp' ? '/udp' : ''}`
    if (port.published === null) {
      const placeholder = 65_535 - this.#anyPorts.size
      this.#anyPorts.add(`${host}${placeholder}:${machine}:${end}`)
      return [`${host}${placeholder}:${end}`]
    }
    const taken = this.#published.find(({ port: other }) => isSamePort(other, port))
    this.#published.push({ port, service: machine })
    if (taken === undefined) return [`${host}${port.published}:${end}`]
    // A port on all addresses serves both IPv4 and IPv6.
    if (taken.service !== machine || taken.port.target !== target)
      this.#reader.refuse(
        path,
        `${service.replicas > 1 ? 'another replica' : taken.service} already has the port ${port.published} of the host`,
        'choose another port, or omit it for a free one'
      )
    return []
  }
}

/** Without `keep:`, volumes are only folders of the root, which `snapshot:` copies. `written`: the word below `x-violin:`. */
function volumesWord(
  volumes: StorageWords['volumes'],
  written: Copied | undefined,
  keeps: boolean
): Parts<NonNullable<Machine['volumes']>> {
  const folders = written?.items ?? []
  if (!keeps) return [...Object.keys(volumes), ...folders]
  const anonymous = folders.map(({ text = '', path }) => [text, new Derived(path, '')] as const)
  return { ...volumes, ...Object.fromEntries(anonymous), ...written?.entries }
}

function memoryOf({ memoryMiB }: Service, driver: string | undefined): string | undefined {
  if (driver === 'netns') return memoryMiB === undefined ? undefined : `${memoryMiB}M`
  return `${memoryMiB === undefined ? serviceMemoryMiB : memoryMiB + kernelMemoryMiB}M`
}

function isSamePort(one: Port, other: Port): boolean {
  const isAll = ({ address }: Port): boolean => address === undefined || address === '0.0.0.0'
  const overlap = isAll(one) || isAll(other) || one.address === other.address
  return one.published === other.published && one.protocol === other.protocol && overlap
}
