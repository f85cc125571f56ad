/** Writes a topology as a file that `apply` accepts, with the files that it needs. */
import { hostInterfaceOf } from '#core/spec/host-interface.ts'
import { clickPath, firewallPath, frrPath } from '#core/routing/config-paths.ts'
import { defaultDriver } from '#core/spec/drivers.ts'
import { tinyImage } from '#core/spec/image.ts'
import { cutOf, formatConditions, type LinkSettings } from '#core/spec/link.ts'
import type { LinkConditions } from '#core/spec/link/conditions.ts'
import { formatTraceFile } from '../links/trace-file.ts'
import type {
  EntityKind,
  SharedFolder,
  Topology,
  TopologyEntity,
  TopologyLan,
  TopologyNic
} from '#core/spec/spec.ts'
import { hasArchives } from '#core/spec/stored-files.ts'
import { limitsPrograms } from '#core/spec/memory.ts'
import { writeWords } from '#core/spec/word-types.ts'
import { containerWords, entityWords, lanWords, placementWords, violinWords } from '#core/spec/words.ts'
import { writeChecks } from '../checks/write.ts'
import { isFileContent, type LocalFile, modeOfContent } from '../local-files.ts'
import { formatYaml } from './format.ts'
import type {
  FileConditions,
  FileEntity,
  FileFolder,
  FileJetway,
  FileLan,
  FileLink,
  FileNic,
  TopologyFile
} from '../schema.ts'
import { isOwnJetway } from '#core/spec/own-jetways.ts'

export interface TopologyText {
  readonly yaml: string
  /** Files by their paths relative to the topology file. */
  readonly files: ReadonlyMap<string, LocalFile>
}

/** Removes undefined fields, which YAML would write as null. */
type Optional<T> = { readonly [K in keyof T]: T[K] | undefined }
function defined<T extends object>(fields: Optional<T>): T {
  return Object.fromEntries(Object.entries(fields).filter(([, value]) => value !== undefined)) as T
}

/** Largest file, and largest sum of files, whose content is written into the text. Others are named by a path. */
const inlineBytes = { each: 16 * 1024, all: 256 * 1024 } as const

/** Returns the text of a topology. `head` is its first line, a comment. */
export function writeTopologyText(topology: Topology, head: string): TopologyText {
  const files = new Map<string, LocalFile>()
  const { name, lans, entities } = topology
  const sources = entities.flatMap(({ shared = [] }) => shared.map(({ source }) => source))
  // A shared folder keeps its path, which identifies it, and must not get the other files.
  let folder = 'files'
  while (sources.some((source) => source.split('/')[0] === folder)) folder += '_'
  const output: Output = { folder, files, inlineRoom: inlineBytes.all }
  const drivers = new Set(entities.flatMap(({ driver }) => (driver === 'tap' ? [] : [driver])))
  const [only] = drivers
  const driver = drivers.size === 1 && only !== defaultDriver ? only : undefined
  const section = <T>(
    kind: EntityKind,
    write: (entity: TopologyEntity) => T
  ): Record<string, T> | undefined => {
    const all = entities.filter((entity) => entity.kind === kind)
    return all.length === 0
      ? undefined
      : Object.fromEntries(all.map((entity) => [entity.name, write(entity)]))
  }
  const file = defined<TopologyFile>({
    name,
    driver,
    ...writeWords(violinWords, topology),
    lans: Object.fromEntries(lans.map((lan) => [lan.name, fileLan(lan)])),
    hosts: section('host', (entity) => fileEntity(entity, driver ?? defaultDriver, output)),
    routers: section('router', (entity) => fileEntity(entity, driver ?? defaultDriver, output)),
    jetways: section('jetway', fileJetway),
    checks: topology.checks && writeChecks(topology.checks)
  })
  return {
    yaml: formatYaml(
      files.size === 0 && !entities.some(hasArchives)
        ? head
        : `${head}; it names files that a download lacks`,
      file
    ),
    files
  }
}

function fileLan(lan: TopologyLan): FileLan {
  const { vswitch, gateway, services } = lan
  return defined<FileLan>({
    ...writeWords(lanWords, lan),
    vswitch: vswitch.length === 0 ? undefined : vswitch,
    gateway,
    ...services
  })
}

/** The files of the text, and their folder. */
interface Output {
  readonly folder: string
  readonly files: Map<string, LocalFile>
  /** Bytes of content that the text can still take. */
  inlineRoom: number
}

/** Returns the content of a file if reading it from the text gives the same file. Otherwise adds the file, and returns `local`. */
function contentOrPath(output: Output, local: string, file: LocalFile): string {
  const fits = file.stored === undefined && file.data.length <= Math.min(inlineBytes.each, output.inlineRoom)
  const text = fits ? new TextDecoder('utf-8', { ignoreBOM: true }).decode(file.data) : ''
  // Variables, line ends and invalid characters would be replaced.
  if (isFileContent(text) && !/\$\{|[^\P{C}\t\n]|\uFFFD/u.test(text) && modeOfContent(text) === file.mode) {
    output.inlineRoom -= file.data.length
    return text
  }
  output.files.set(local, file)
  return local
}

function fileEntity(entity: TopologyEntity, usualDriver: string, output: Output): FileEntity {
  const { folder, files } = output
  const { name, driver, image, memoryMiB, nics, env, click, container = {} } = entity
  const paths = new Map(
    entity.files.map(({ path, ...file }) => [path, contentOrPath(output, `${folder}/${name}${path}`, file)])
  )
  for (const { source, files: below } of entity.shared ?? [])
    for (const { path, ...file } of below) files.set(`${source}${path}`, file)
  // Without services, these are ordinary files.
  const servicePaths = container.services === 'none' ? [] : [frrPath, firewallPath, clickPath]
  const [frr, firewall, config] = servicePaths.map((path) => {
    const local = paths.get(path)
    paths.delete(path)
    return local
  })
  const run =
    entity.run === undefined
      ? undefined
      : contentOrPath(output, `${folder}/${name}/run.sh`, {
          data: new TextEncoder().encode(entity.run),
          mode: modeOfContent(entity.run)
        })
  const [nic] = nics
  const { nat, natKind } = entity
  // No entity has a dot in its name.
  const traces = { folder: `${folder}/${name}.traces`, files }
  const shortForm: Partial<FileNic> = nics.length === 1 && nic?.name === 'eth0' ? addressed(nic, traces) : {}
  return defined<FileEntity>({
    ...shortForm,
    nics:
      shortForm.lan !== undefined || nics.length === 0
        ? undefined
        : nics.map((one, place) => fileNic(one, place, traces)),
    ...writeWords(placementWords, entity),
    keep: entity.keep ?? (entity.binds === undefined ? undefined : false),
    driver: driver === usualDriver || driver === 'tap' ? undefined : driver,
    // With a program that forwards, the default is another image.
    image: image === tinyImage.name && click === undefined ? undefined : image,
    alias: entity.aliases ?? entity.alias,
    ...writeWords(containerWords, container),
    ...((entity.volumes ?? entity.binds) && { volumes: volumeMap(entity) }),
    memory: limitsPrograms(entity) || entity.isMemoryStated ? `${memoryMiB}M` : undefined,
    ...writeWords(entityWords, entity),
    nat: nat === undefined || natKind === undefined ? nat : { outside: nat, kind: natKind },
    // A router with its own FRR configuration has no other routing.
    routing: frr === undefined ? entity.routing : undefined,
    frr,
    firewall,
    click: click === undefined || config === undefined ? undefined : { program: click, config },
    env: Object.keys(env).length === 0 ? undefined : env,
    files: paths.size === 0 ? undefined : Object.fromEntries(paths),
    shared: entity.shared && Object.fromEntries(entity.shared.map((one) => [one.path, fileFolder(one)])),
    run
  })
}

function volumeMap({ volumes = [], binds = [] }: TopologyEntity): Record<string, unknown> {
  return Object.fromEntries([
    ...volumes.map(
      ({ path, name = '', mirror }) => [path, mirror === undefined ? name : { name, mirror }] as const
    ),
    ...binds.map(({ path, folder }) => [path, folder] as const)
  ])
}

function fileFolder({ source, archive }: SharedFolder): FileFolder {
  return archive?.exclude === undefined ? source : { from: source, exclude: archive.exclude }
}

type TraceOutput = Pick<Output, 'folder' | 'files'>

function fileNic(nic: TopologyNic, place: number, traces: TraceOutput): FileNic {
  return { ...(nic.name === `eth${place}` ? {} : { name: nic.name }), ...addressed(nic, traces) }
}

/** Returns the keys of a vNIC that are shared with the short form. */
function addressed({ name, lan, ip, ipv6, link }: TopologyNic, { folder, files }: TraceOutput): FileNic {
  return defined<FileNic>({
    lan,
    ip,
    ipv6,
    link: link && fileLink(link, { folder: `${folder}/${name}`, files })
  })
}

function fileLink(link: LinkSettings, { folder, files }: TraceOutput): FileLink {
  const written = (conditions: LinkConditions, below: string): FileConditions => {
    const { trace } = conditions
    if (trace === undefined) return formatConditions(conditions)
    const local = `${folder}/${below}/${trace.name}`
    files.set(local, { data: new TextEncoder().encode(formatTraceFile(trace)), mode: 0o644 })
    return { ...formatConditions(conditions), trace: local }
  }
  return defined<FileLink>({
    ...written(link, 'both'),
    send: link.send && written(link.send, 'send'),
    receive: link.receive && written(link.receive, 'receive'),
    seed: link.seed?.toString(),
    ...cutOf(link)
  })
}

function fileJetway(entity: TopologyEntity): FileJetway {
  const { on, nics, jetway } = entity
  // A file cannot consent as `--internet` does.
  const optional = entity.optional ?? jetway?.toInternet
  const hostInterface = hostInterfaceOf(entity)
  const [nic] = nics
  const { mode = 'nat', bridge = '', ports, enabled } = jetway ?? {}
  return defined<FileJetway>({
    lan: nic?.lan ?? '',
    // These open on the host that applies the file.
    on: isOwnJetway(jetway) || hostInterface !== undefined ? undefined : on,
    mode,
    bridge: mode === 'bridge' && hostInterface === undefined ? bridge : undefined,
    interface: hostInterface,
    ports,
    ip: mode === 'bridge' && hostInterface === undefined ? undefined : nic?.ip,
    enabled: optional ? undefined : enabled,
    optional
  })
}
