/** The schema of each request of the API. The server checks requests with it. */
import * as z from 'zod'
import { shareRoles } from '#core/records/format/sharing-body.ts'
import { drivers, machineDrivers } from '#core/spec/drivers.ts'
import { maxDiskDelayMs, maxFaultMs } from '#core/faults/kinds.ts'
import { diskModes, faultActions, type MachineFault, maxClockOffsetS } from '#core/faults/machine-faults.ts'
import { specLimits } from '#core/spec/limits.ts'
import { faultWords, type PathRule } from '#core/spec/path-rules.ts'
import { maxPublishedPorts } from '#core/spec/published-port.ts'
import type { Shape } from '#core/base/fields.ts'
import type { WantedPort } from '#core/doors/port-choice.ts'
import { hex256 } from '#core/base/ids.ts'
import type { ClientSessionRequest } from '#core/base/session.ts'
import {
  jetwayModes,
  lanServices,
  maxNicsPerEntity,
  type Topology,
  type TopologyEntity,
  type TopologyLan,
  type TopologyNic
} from '#core/spec/spec.ts'
import {
  maxArchiveBytes,
  maxArchiveEntries,
  maxExcludePatterns,
  maxFileCount,
  maxScriptBytes,
  maxSharedFolders
} from '#core/spec/stored-files.ts'
import { maxConnectionHosts } from './connections.ts'
import { linkChange, linkSettings } from './link-schemas.ts'
import {
  containerWords,
  entityWords,
  keepValues,
  isContainerUser,
  lanWords,
  maxVolumes,
  placementWords,
  violinWords
} from '#core/spec/words.ts'
import { isVolumeName } from '#core/spec/volumes.ts'
import { minProbeBytes } from '#core/trace/packet.ts'
import { maxProbeBytes, maxProbeTimeoutMs } from '#core/trace/probe.ts'
import { checks } from './checks.ts'
import { classFilePath, classRequests } from './classes/requests.ts'
import type { NetworkOptions } from './contract.ts'
import { wireGuardKey } from './devices.ts'
import { maxBatchItems } from './file-upload.ts'
import type { Method, Request } from './methods.ts'
import type { Recovery, StoredState } from './recovery.ts'
import { wordSchemas } from './words.ts'
import { isBindFolder } from '#core/spec/binds.ts'

const maxTimeoutMs: number = 24 * 3600 * 1000

const name = z.string().min(1).max(256)
const timeoutMs = z.int().min(0).max(maxTimeoutMs)
const captured = z.union([z.strictObject({ lan: name }), z.strictObject({ entity: name, nic: name })])

const portNumber = z.int().min(1).max(65_535)
const wantedPort = z.strictObject({
  address: z.union([z.ipv4(), z.ipv6()]).exactOptional(),
  port: portNumber,
  protocol: z.enum(['tcp', 'udp']),
  entity: name,
  target: portNumber,
  isAny: z.boolean()
} satisfies Shape<WantedPort>)

const deviceOptions = {
  portals: z.array(name).max(256).exactOptional(),
  exit: name.nullable().exactOptional()
}
const networkOptions = {
  acceptDomains: z.array(z.string().max(1_024)).max(1_024).exactOptional(),
  routes: z.array(name).max(64).exactOptional(),
  siteToSite: z.boolean().exactOptional(),
  acceptRoutes: z.boolean().exactOptional()
} satisfies Shape<NetworkOptions>

/** The content of a file, which requests contain as base64. */
const bytes = z.base64().transform((text) => new Uint8Array(Buffer.from(text, 'base64')))

/** Names of the files of `identity/` in a recovery file. None can lead out of the folder. */
export const identityFileName: RegExp = /^[a-z][\w.-]{0,99}$/

/** Names of the contents of a file set. */
export const savedFileName: RegExp = /^(?:index|[0-9a-f]{64})$/

const storedStateFields = {
  entries: z.array(z.object({ section: name, key: z.string().regex(/^[ -~]{1,512}$/), value: z.base64() })),
  violins: z.array(z.object({ id: z.string().regex(hex256), records: z.array(z.base64()) }))
} satisfies Shape<StoredState>

export const storedState: z.ZodType<StoredState> = z.object(storedStateFields)

/** The content of a recovery file. Fields of newer releases are ignored. */
export const recovery: z.ZodType<Recovery> = z.object({
  writtenAt: z.iso.datetime(),
  identity: z.record(z.string().regex(identityFileName), z.base64()),
  settings: z.record(z.string(), z.unknown()),
  fileSets: z.array(z.record(z.string().regex(savedFileName), z.base64())).exactOptional(),
  classFiles: z.record(z.string().regex(classFilePath), z.base64()).exactOptional(),
  ...storedStateFields
} satisfies Shape<Recovery>)

const contentHash = z.string().regex(hex256)
const storedFields = { hash: contentHash, bytes: z.int().min(0).max(maxArchiveBytes) }
const path = z.string().max(4_096)
const files = z
  .array(
    z.strictObject({
      path,
      mode: z.int().min(0).max(0o7777),
      data: bytes,
      stored: z.strictObject(storedFields).exactOptional()
    })
  )
  .max(maxFileCount)
const archive = z.strictObject({
  data: bytes,
  stored: z.strictObject(storedFields).exactOptional(),
  entries: z.int().min(0).max(maxArchiveEntries),
  exclude: z.array(path).max(maxExcludePatterns).exactOptional()
})
const script = z.string().max(maxScriptBytes)
const memoryMiB = z.int().min(1).max(1_048_576)

const bindFolder = z.string().refine(isBindFolder)

const topologyParts = {
  lans: z
    .array(
      z.strictObject({
        name,
        ...wordSchemas(lanWords),
        services: z.partialRecord(z.enum(lanServices), z.string().max(256)).exactOptional(),
        vswitch: z.array(name).max(64),
        gateway: name.exactOptional()
      } satisfies Shape<TopologyLan>)
    )
    .max(specLimits.lans),
  entities: z
    .array(
      z.strictObject({
        name,
        kind: z.enum(['host', 'router', 'jetway']),
        driver: z.enum(drivers),
        image: name,
        memoryMiB,
        limitsPrograms: z.boolean().exactOptional(),
        isMemoryStated: z.literal(true).exactOptional(),
        formerName: name.exactOptional(),
        hasOnlyRoot: z.literal(true).exactOptional(),
        ...wordSchemas(placementWords),
        ...wordSchemas(entityWords),
        nics: z
          .array(
            z.strictObject({
              name,
              lan: name,
              ip: name.exactOptional(),
              ipv6: name.exactOptional(),
              link: linkSettings.exactOptional()
            } satisfies Shape<TopologyNic>)
          )
          .max(maxNicsPerEntity),
        env: z.record(z.string().max(256), z.string().max(65_536)),
        files,
        shared: z
          .array(z.strictObject({ path, source: path, files, archive: archive.exactOptional() }))
          .max(maxSharedFolders)
          .exactOptional(),
        keep: z.literal(keepValues).exactOptional(),
        volumes: z
          .array(
            z.strictObject({
              path,
              name: z.string().refine(isVolumeName).exactOptional(),
              mirror: bindFolder.exactOptional()
            })
          )
          .min(1)
          .max(maxVolumes)
          .exactOptional(),
        binds: z
          .array(z.strictObject({ path, folder: bindFolder }))
          .min(1)
          .max(maxVolumes)
          .exactOptional(),
        run: script.exactOptional(),
        written: z
          .strictObject({
            files: files.exactOptional(),
            run: script.exactOptional()
          })
          .exactOptional(),
        container: z.strictObject(wordSchemas(containerWords)).exactOptional(),
        click: name.exactOptional(),
        optional: z.literal(true).exactOptional(),
        jetway: z
          .strictObject({
            mode: z.enum(jetwayModes),
            bridge: z.string().max(15),
            ports: z.array(name).min(1).max(maxPublishedPorts).exactOptional(),
            toInternet: z.literal(true).exactOptional(),
            enabled: z.boolean().exactOptional()
          })
          .exactOptional()
      } satisfies Shape<Omit<TopologyEntity, 'by' | 'device' | 'imageHash'>>)
    )
    .max(specLimits.entities)
}

export const topology: z.ZodType<Topology> = z.strictObject({
  name,
  ...topologyParts,
  grantsBinds: z.literal(true).exactOptional(),
  hasOwnVolumes: z.literal(true).exactOptional(),
  untouched: z.array(name).max(specLimits.entities).exactOptional(),
  removed: z.array(name).max(specLimits.entities).exactOptional(),
  recreated: z.array(name).max(specLimits.entities).exactOptional(),
  hidesValues: z.literal(true).exactOptional(),
  labFolder: z.string().min(1).max(4_096).exactOptional(),
  ownLab: z.strictObject({ folder: z.string(), sources: z.array(z.string()) }).exactOptional(),
  ownMirrors: z.strictObject({ stateFolder: z.string(), volumes: z.array(z.string()) }).exactOptional(),
  checks: checks.exactOptional(),
  chosenHosts: z.array(name).max(10_000).exactOptional(),
  among: z.array(name).min(1).max(10_000).exactOptional(),
  fileIndex: contentHash.exactOptional(),
  inputs: z
    .strictObject({
      reader: z.string().max(256),
      machines: z
        .array(z.strictObject({ name, own: contentHash, common: contentHash }))
        .max(specLimits.entities)
    })
    .exactOptional(),
  ...wordSchemas(violinWords)
} satisfies Shape<Topology>)
topology.register(z.globalRegistry, { id: 'Topology' })

const update = z.boolean().exactOptional()

const forMs = z.int().min(1).max(maxFaultMs).exactOptional()
const { endsAt: _endsAt, anyMac: _anyMac, ...givenFaultWords } = faultWords

const faultFields = {
  action: z.enum(faultActions),
  offsetS: z.number().min(-maxClockOffsetS).max(maxClockOffsetS).exactOptional(),
  disk: z
    .strictObject({ mode: z.enum(diskModes), delayMs: z.int().min(1).max(maxDiskDelayMs).exactOptional() })
    .exactOptional(),
  forMs
} satisfies Shape<MachineFault>

export const machineFault: z.ZodType<MachineFault> = z.strictObject(faultFields)

const requestFields = {
  about: {},
  folder: {},
  problems: { withoutFolder: z.boolean().exactOptional() },
  hosts: { maxLoads: z.int().min(0).exactOptional() },
  connections: { hosts: z.array(name).max(maxConnectionHosts) },
  checkNetwork: {},
  ping: { host: name, entity: z.strictObject({ violin: name, name }).exactOptional() },
  invite: {
    // The daemon checks the limits of validity and uses, with readable errors.
    expiresMs: z.number(),
    uses: z.number(),
    role: z.enum(['member', 'admin']),
    for: name.exactOptional(),
    network: name.exactOptional(),
    ephemeralMs: z.number().exactOptional(),
    withoutNetworkKey: z.boolean().exactOptional()
  },
  finishJoin: {},
  cancelInvite: { token: z.string().max(65_536) },
  invites: { cancel: name.exactOptional() },
  admins: { add: name.exactOptional() },
  previewSetting: { name, value: z.string().max(65_536).nullable() },
  reloadSettings: {},
  storedState: {},
  succeed: { file: z.string().max(4_096), content: recovery },
  restoredViolins: {},
  revoke: {
    host: name,
    andBelow: z.boolean().exactOptional(),
    undo: z.boolean().exactOptional(),
    dryRun: z.boolean().exactOptional(),
    purge: z.boolean().exactOptional()
  },
  refuse: {
    owner: name,
    undo: z.boolean().exactOptional(),
    everywhere: z.boolean().exactOptional()
  },
  missingFiles: { hashes: z.array(contentHash).max(maxBatchItems) },
  putFiles: {
    parts: z
      .array(z.strictObject({ ...storedFields, at: storedFields.bytes, data: bytes }))
      .max(maxBatchItems)
  },
  choosePorts: { name, ports: z.array(wantedPort).max(specLimits.entities) },
  plan: { topology, update },
  apply: { topology, update, wait: z.boolean(), timeoutMs, outlastsServices: z.boolean().exactOptional() },
  topology: { name, withOwnLab: z.boolean().exactOptional() },
  list: {},
  show: {
    name,
    here: z.boolean().exactOptional(),
    brief: z.boolean().exactOptional()
  },
  watch: { name },
  stats: { name },
  config: { name },
  wait: { name, for: z.enum(['running', 'gone']), timeoutMs },
  delete: {
    name,
    trash: z.boolean().exactOptional(),
    volumes: z.enum(['all', 'created']).exactOptional(),
    timeoutMs
  },
  checkpoint: {
    violin: name,
    name: name.exactOptional(),
    replace: z.boolean().exactOptional(),
    timeoutMs
  },
  checkpoints: { violin: name },
  deleteCheckpoint: { violin: name, name },
  rollback: { violin: name, name: name.exactOptional(), timeoutMs },
  volumes: { violin: name.exactOptional() },
  checkBinds: { folders: z.array(bindFolder).max(specLimits.entities) },
  removeVolumes: { violin: name, name: name.exactOptional() },
  trash: { which: name.exactOptional() },
  forecastTrash: {
    violin: name,
    only: z.strictObject({ kind: z.enum(['kept', 'checkpoint']), name: name.exactOptional() }).exactOptional()
  },
  emptyTrash: { which: name.exactOptional() },
  restoreTrash: {
    id: name,
    violin: name.exactOptional(),
    name: name.exactOptional(),
    timeoutMs
  },
  readTrash: { id: name },
  migrate: { violin: name, lan: name, to: name.exactOptional() },
  move: {
    violin: name,
    entity: name,
    to: name,
    filesOf: topology.exactOptional(),
    discard: z.literal(true).exactOptional(),
    timeoutMs
  },
  addNic: {
    violin: name,
    entity: name,
    lan: name,
    ip: name.exactOptional(),
    timeoutMs
  },
  removeNic: { violin: name, entity: name, nic: name, timeoutMs },
  images: {},
  pullImage: { image: name, from: name.exactOptional() },
  removeImage: { image: name },
  jetway: { violin: name, jetway: name, open: z.boolean(), timeoutMs },
  setJetwayPermission: {
    owner: name,
    undo: z.boolean().exactOptional(),
    bridges: z.array(z.string().max(15)).max(64).exactOptional(),
    reach: z.array(z.string().max(18)).max(256).exactOptional()
  },
  attach: {
    violin: name,
    lan: name,
    ip: name.exactOptional(),
    vhost: name.exactOptional(),
    driver: z.enum(machineDrivers).exactOptional()
  },
  networks: {},
  network: { name },
  networkRules: { name },
  explainAccess: {
    name: name.exactOptional(),
    from: name,
    to: name,
    port: name
  },
  createNetwork: {
    name,
    subnet: name.exactOptional(),
    approve: z.boolean().exactOptional(),
    ipv6: z.boolean().exactOptional(),
    ...networkOptions
  },
  joinNetwork: {
    invitedTo: z
      .string()
      .regex(/^[0-9a-f]{24,64}$/)
      .exactOptional(),
    name: name.exactOptional(),
    ip: name.exactOptional(),
    ...networkOptions
  },
  leaveNetwork: { name },
  enableNetworkIpv6: { name },
  addDevice: {
    violin: name,
    name,
    publicKey: z.string().regex(wireGuardKey),
    lan: name.exactOptional(),
    ip: name.exactOptional(),
    ...deviceOptions
  },
  changeDevice: { violin: name, name, ...deviceOptions },
  removeDevice: { violin: name, name },
  devices: { violin: name },
  openPortal: {
    violin: name,
    port: z.int().min(1).max(65_535).exactOptional(),
    announce: z.string().max(300).exactOptional()
  },
  closePortal: { violin: name },
  firewalls: {},
  servePages: {
    name,
    settings: z
      .strictObject({
        listen: z.strictObject({ host: name, port: z.int().min(0).max(65_535) }),
        certificate: z.union([
          z.strictObject({ cert: path, key: path }),
          z.strictObject({ selfSigned: name })
        ])
      })
      .nullable()
  },
  checkPages: {},
  exit: {},
  useExit: { name, exits: z.array(name).max(64).exactOptional() },
  stopExit: {},
  offerExit: { name, undo: z.boolean().exactOptional() },
  allowExit: { name, member: name, undo: z.boolean().exactOptional() },
  rename: { name },
  offer: {
    violin: name,
    lan: name,
    to: name,
    withdraw: z.boolean().exactOptional()
  },
  share: {
    name,
    host: name,
    role: z.enum(shareRoles).nullable(),
    purge: z.boolean().exactOptional()
  },
  answerRole: { name, accepts: z.boolean() },
  ownership: { name, isNetwork: z.boolean().exactOptional() },
  roles: { name },
  detach: { violin: name.exactOptional(), lan: name.exactOptional() },
  power: {
    violin: name,
    entity: z.union([name, z.array(name).min(1).max(specLimits.entities)]),
    on: z.boolean(),
    filesOf: topology.exactOptional(),
    reset: z.boolean().exactOptional(),
    trash: z.boolean().exactOptional(),
    report: z.boolean().exactOptional(),
    timeoutMs
  },
  machineFault: {
    violin: name,
    entity: z.union([name, z.array(name).min(1).max(specLimits.entities)]),
    ...faultFields
  },
  link: {
    violin: name,
    entity: name,
    nic: name,
    reset: z.boolean().exactOptional(),
    set: linkChange.exactOptional(),
    down: z.boolean().exactOptional(),
    carrier: z.literal(false).exactOptional(),
    timeoutMs
  },
  pathFault: {
    violin: name,
    fault: z.strictObject(wordSchemas<Omit<PathRule, 'endsAt' | 'anyMac'>>(givenFaultWords)),
    forMs,
    timeoutMs
  },
  heal: { violin: name, ids: z.array(z.string().max(256)).exactOptional(), timeoutMs },
  drain: {
    off: z.boolean(),
    discard: z.literal(true).exactOptional(),
    timeoutMs
  },
  logs: {
    violin: name,
    machine: name.exactOptional(),
    tail: z.int().nonnegative().exactOptional(),
    follow: z.boolean().exactOptional()
  },
  events: { follow: z.boolean(), violin: name.exactOptional() },
  leave: { stop: z.boolean(), trash: z.boolean().exactOptional() },
  trace: {
    violin: name,
    from: name,
    to: name,
    ipv6: z.boolean().exactOptional(),
    tcp: z.int().min(1).max(65_535).exactOptional(),
    bytes: z.int().min(minProbeBytes).max(maxProbeBytes).exactOptional(),
    timeoutMs: z.int().min(1_000).max(maxProbeTimeoutMs).exactOptional()
  },
  check: {
    violin: name,
    checks: checks.exactOptional(),
    maxDeadlineMs: timeoutMs.exactOptional()
  },
  captureHosts: { violin: name, what: captured }
} satisfies { [M in Exclude<Method, keyof typeof classRequests>]: Shape<Request<M>> }

export const requests: { readonly [M in Method]: z.ZodType<Request<M>> } = {
  ...strictObjects(requestFields),
  ...classRequests
}

function strictObjects<Shapes extends Record<string, z.ZodRawShape>>(shapes: Shapes) {
  const schemas = Object.entries(shapes).map(([key, shape]) => [key, z.strictObject(shape)])
  return Object.fromEntries(schemas) as { [Key in keyof Shapes]: z.ZodObject<Shapes[Key], z.core.$strict> }
}

const sessionTarget = { violin: name, entity: name, host: name.exactOptional() }

/** The request in the first frame of a session. */
export const sessionRequest: z.ZodType<ClientSessionRequest> = z.union([
  z.strictObject({
    ...sessionTarget,
    freezeId: name.exactOptional(),
    user: z.string().refine(isContainerUser).exactOptional(),
    asService: z.literal(true).exactOptional(),
    argv: z.array(z.string().max(65_536)).max(4_096),
    terminal: z
      .strictObject({ rows: z.int().min(1).max(65_535), columns: z.int().min(1).max(65_535) })
      .exactOptional()
  }),
  z.strictObject({ ...sessionTarget, freeze: z.enum(['programs', 'start']) }),
  z.strictObject({
    violin: name,
    host: name,
    capture: captured
  })
])
