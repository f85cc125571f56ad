/** The schema of each request of the API. The server checks requests with it. */
import * as z from 'zod'
import { shareRoles } from '#core/records/format/sharing-body.ts'
import { drivers, machineDrivers } from '#core/spec/drivers.ts'
import { faultActions, type MachineFault, maxClockOffsetS } from '#core/status/machine-faults.ts'
import { specLimits } from '#core/spec/limits.ts'
import { faultWords } from '#core/spec/path-rules.ts'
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
import { containerWords, entityWords, lanWords, placementWords, violinWords } from '#core/spec/words.ts'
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

const maxTimeoutMs: number = 24 * 3600 * 1000

const name = z.string().min(1).max(256)
const timeoutMs = z.int().min(0).max(maxTimeoutMs)
const noFields = z.strictObject({})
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
  hidesValues: z.literal(true).exactOptional(),
  labFolder: z.string().min(1).max(4_096).exactOptional(),
  ownLab: z.strictObject({ folder: z.string(), sources: z.array(z.string()) }).exactOptional(),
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

const faultFields = {
  action: z.enum(faultActions),
  offsetS: z.int().min(-maxClockOffsetS).max(maxClockOffsetS).exactOptional()
} satisfies Shape<MachineFault>

export const machineFault: z.ZodType<MachineFault> = z.strictObject(faultFields)

export const requests: { readonly [M in Method]: z.ZodType<Request<M>> } = {
  about: noFields,
  folder: noFields,
  problems: z.strictObject({ withoutFolder: z.boolean().exactOptional() } satisfies Shape<
    Request<'problems'>
  >),
  hosts: z.strictObject({ maxLoads: z.int().min(0).exactOptional() }),
  connections: z.strictObject({ hosts: z.array(name).max(maxConnectionHosts) }),
  checkNetwork: noFields,
  ping: z.strictObject({ host: name, entity: z.strictObject({ violin: name, name }).exactOptional() }),
  invite: z.strictObject({
    // The daemon checks the limits of validity and uses, with readable errors.
    expiresMs: z.number(),
    uses: z.number(),
    role: z.enum(['member', 'admin']),
    for: name.exactOptional(),
    network: name.exactOptional(),
    ephemeralMs: z.number().exactOptional(),
    withoutNetworkKey: z.boolean().exactOptional()
  } satisfies Shape<Request<'invite'>>),
  finishJoin: noFields,
  cancelInvite: z.strictObject({ token: z.string().max(65_536) } satisfies Shape<Request<'cancelInvite'>>),
  invites: z.strictObject({ cancel: name.exactOptional() } satisfies Shape<Request<'invites'>>),
  admins: z.strictObject({ add: name.exactOptional() } satisfies Shape<Request<'admins'>>),
  previewSetting: z.strictObject({ name, value: z.string().max(65_536).nullable() } satisfies Shape<
    Request<'previewSetting'>
  >),
  reloadSettings: noFields,
  storedState: noFields,
  succeed: z.strictObject({ file: z.string().max(4_096), content: recovery } satisfies Shape<
    Request<'succeed'>
  >),
  restoredViolins: noFields,
  revoke: z.strictObject({
    host: name,
    andBelow: z.boolean().exactOptional(),
    undo: z.boolean().exactOptional(),
    dryRun: z.boolean().exactOptional(),
    purge: z.boolean().exactOptional()
  } satisfies Shape<Request<'revoke'>>),
  refuse: z.strictObject({
    owner: name,
    undo: z.boolean().exactOptional(),
    everywhere: z.boolean().exactOptional()
  } satisfies Shape<Request<'refuse'>>),
  missingFiles: z.strictObject({ hashes: z.array(contentHash).max(maxBatchItems) }),
  putFiles: z.strictObject({
    parts: z
      .array(z.strictObject({ ...storedFields, at: storedFields.bytes, data: bytes }))
      .max(maxBatchItems)
  }),
  choosePorts: z.strictObject({ name, ports: z.array(wantedPort).max(specLimits.entities) } satisfies Shape<
    Request<'choosePorts'>
  >),
  plan: z.strictObject({ topology, update } satisfies Shape<Request<'plan'>>),
  apply: z.strictObject({ topology, update, wait: z.boolean(), timeoutMs } satisfies Shape<Request<'apply'>>),
  topology: z.strictObject({ name, withOwnLab: z.boolean().exactOptional() } satisfies Shape<
    Request<'topology'>
  >),
  list: noFields,
  show: z.strictObject({
    name,
    here: z.boolean().exactOptional(),
    brief: z.boolean().exactOptional()
  } satisfies Shape<Request<'show'>>),
  watch: z.strictObject({ name } satisfies Shape<Request<'watch'>>),
  stats: z.strictObject({ name } satisfies Shape<Request<'stats'>>),
  config: z.strictObject({ name } satisfies Shape<Request<'config'>>),
  wait: z.strictObject({ name, for: z.enum(['running', 'gone']), timeoutMs } satisfies Shape<
    Request<'wait'>
  >),
  delete: z.strictObject({ name, trash: z.boolean().exactOptional(), timeoutMs } satisfies Shape<
    Request<'delete'>
  >),
  checkpoint: z.strictObject({
    violin: name,
    name: name.exactOptional(),
    replace: z.boolean().exactOptional(),
    timeoutMs
  } satisfies Shape<Request<'checkpoint'>>),
  checkpoints: z.strictObject({ violin: name } satisfies Shape<Request<'checkpoints'>>),
  deleteCheckpoint: z.strictObject({ violin: name, name } satisfies Shape<Request<'deleteCheckpoint'>>),
  rollback: z.strictObject({ violin: name, name: name.exactOptional(), timeoutMs } satisfies Shape<
    Request<'rollback'>
  >),
  trash: z.strictObject({ which: name.exactOptional() } satisfies Shape<Request<'trash'>>),
  forecastTrash: z.strictObject({
    violin: name,
    only: z.strictObject({ kind: z.enum(['kept', 'checkpoint']), name: name.exactOptional() }).exactOptional()
  } satisfies Shape<Request<'forecastTrash'>>),
  emptyTrash: z.strictObject({ which: name.exactOptional() } satisfies Shape<Request<'emptyTrash'>>),
  restoreTrash: z.strictObject({
    id: name,
    violin: name.exactOptional(),
    name: name.exactOptional(),
    timeoutMs
  } satisfies Shape<Request<'restoreTrash'>>),
  ...classRequests,
  readTrash: z.strictObject({ id: name } satisfies Shape<Request<'readTrash'>>),
  migrate: z.strictObject({ violin: name, lan: name, to: name.exactOptional() } satisfies Shape<
    Request<'migrate'>
  >),
  move: z.strictObject({
    violin: name,
    entity: name,
    to: name,
    filesOf: topology.exactOptional(),
    discard: z.literal(true).exactOptional(),
    timeoutMs
  } satisfies Shape<Request<'move'>>),
  addNic: z.strictObject({
    violin: name,
    entity: name,
    lan: name,
    ip: name.exactOptional(),
    timeoutMs
  } satisfies Shape<Request<'addNic'>>),
  removeNic: z.strictObject({ violin: name, entity: name, nic: name, timeoutMs } satisfies Shape<
    Request<'removeNic'>
  >),
  images: noFields,
  pullImage: z.strictObject({ image: name, from: name.exactOptional() } satisfies Shape<
    Request<'pullImage'>
  >),
  removeImage: z.strictObject({ image: name } satisfies Shape<Request<'removeImage'>>),
  jetway: z.strictObject({ violin: name, jetway: name, open: z.boolean(), timeoutMs } satisfies Shape<
    Request<'jetway'>
  >),
  setJetwayPermission: z.strictObject({
    owner: name,
    undo: z.boolean().exactOptional(),
    bridges: z.array(z.string().max(15)).max(64).exactOptional(),
    reach: z.array(z.string().max(18)).max(256).exactOptional()
  } satisfies Shape<Request<'setJetwayPermission'>>),
  attach: z.strictObject({
    violin: name,
    lan: name,
    ip: name.exactOptional(),
    vhost: name.exactOptional(),
    driver: z.enum(machineDrivers).exactOptional()
  } satisfies Shape<Request<'attach'>>),
  networks: noFields,
  network: z.strictObject({ name } satisfies Shape<Request<'network'>>),
  networkRules: z.strictObject({ name } satisfies Shape<Request<'networkRules'>>),
  explainAccess: z.strictObject({
    name: name.exactOptional(),
    from: name,
    to: name,
    port: name
  } satisfies Shape<Request<'explainAccess'>>),
  createNetwork: z.strictObject({
    name,
    subnet: name.exactOptional(),
    approve: z.boolean().exactOptional(),
    ipv6: z.boolean().exactOptional(),
    ...networkOptions
  } satisfies Shape<Request<'createNetwork'>>),
  joinNetwork: z.strictObject({
    invitedTo: z
      .string()
      .regex(/^[0-9a-f]{24,64}$/)
      .exactOptional(),
    name: name.exactOptional(),
    ip: name.exactOptional(),
    ...networkOptions
  } satisfies Shape<Request<'joinNetwork'>>),
  leaveNetwork: z.strictObject({ name } satisfies Shape<Request<'leaveNetwork'>>),
  enableNetworkIpv6: z.strictObject({ name } satisfies Shape<Request<'enableNetworkIpv6'>>),
  addDevice: z.strictObject({
    violin: name,
    name,
    publicKey: z.string().regex(wireGuardKey),
    lan: name.exactOptional(),
    ip: name.exactOptional(),
    ...deviceOptions
  } satisfies Shape<Request<'addDevice'>>),
  changeDevice: z.strictObject({ violin: name, name, ...deviceOptions } satisfies Shape<
    Request<'changeDevice'>
  >),
  removeDevice: z.strictObject({ violin: name, name } satisfies Shape<Request<'removeDevice'>>),
  devices: z.strictObject({ violin: name } satisfies Shape<Request<'devices'>>),
  openPortal: z.strictObject({
    violin: name,
    port: z.int().min(1).max(65_535).exactOptional(),
    announce: z.string().max(300).exactOptional()
  } satisfies Shape<Request<'openPortal'>>),
  closePortal: z.strictObject({ violin: name } satisfies Shape<Request<'closePortal'>>),
  firewalls: noFields,
  servePages: z.strictObject({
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
  } satisfies Shape<Request<'servePages'>>),
  checkPages: noFields,
  exit: noFields,
  useExit: z.strictObject({ name, exits: z.array(name).max(64).exactOptional() } satisfies Shape<
    Request<'useExit'>
  >),
  stopExit: noFields,
  offerExit: z.strictObject({ name, undo: z.boolean().exactOptional() } satisfies Shape<
    Request<'offerExit'>
  >),
  allowExit: z.strictObject({ name, member: name, undo: z.boolean().exactOptional() } satisfies Shape<
    Request<'allowExit'>
  >),
  rename: z.strictObject({ name } satisfies Shape<Request<'rename'>>),
  offer: z.strictObject({
    violin: name,
    lan: name,
    to: name,
    withdraw: z.boolean().exactOptional()
  } satisfies Shape<Request<'offer'>>),
  share: z.strictObject({
    name,
    host: name,
    role: z.enum(shareRoles).nullable(),
    purge: z.boolean().exactOptional()
  } satisfies Shape<Request<'share'>>),
  answerRole: z.strictObject({ name, accepts: z.boolean() } satisfies Shape<Request<'answerRole'>>),
  ownership: z.strictObject({ name, isNetwork: z.boolean().exactOptional() } satisfies Shape<
    Request<'ownership'>
  >),
  roles: z.strictObject({ name } satisfies Shape<Request<'roles'>>),
  detach: z.strictObject({ violin: name.exactOptional(), lan: name.exactOptional() } satisfies Shape<
    Request<'detach'>
  >),
  power: z.strictObject({
    violin: name,
    entity: z.union([name, z.array(name).min(1).max(specLimits.entities)]),
    on: z.boolean(),
    filesOf: topology.exactOptional(),
    reset: z.boolean().exactOptional(),
    trash: z.boolean().exactOptional(),
    timeoutMs
  } satisfies Shape<Request<'power'>>),
  machineFault: z.strictObject({
    violin: name,
    entity: name,
    ...faultFields
  } satisfies Shape<Request<'machineFault'>>),
  link: z.strictObject({
    violin: name,
    entity: name,
    nic: name,
    reset: z.boolean().exactOptional(),
    set: linkChange.exactOptional(),
    down: z.boolean().exactOptional(),
    carrier: z.literal(false).exactOptional(),
    timeoutMs
  } satisfies Shape<Request<'link'>>),
  pathFault: z.strictObject({
    violin: name,
    fault: z.strictObject(wordSchemas(faultWords)),
    timeoutMs
  } satisfies Shape<Request<'pathFault'>>),
  heal: z.strictObject({ violin: name, timeoutMs } satisfies Shape<Request<'heal'>>),
  drain: z.strictObject({
    off: z.boolean(),
    discard: z.literal(true).exactOptional(),
    timeoutMs
  } satisfies Shape<Request<'drain'>>),
  logs: z.strictObject({
    violin: name,
    machine: name.exactOptional(),
    tail: z.int().nonnegative().exactOptional(),
    follow: z.boolean().exactOptional()
  } satisfies Shape<Request<'logs'>>),
  events: z.strictObject({ follow: z.boolean(), violin: name.exactOptional() } satisfies Shape<
    Request<'events'>
  >),
  leave: z.strictObject({ stop: z.boolean(), trash: z.boolean().exactOptional() } satisfies Shape<
    Request<'leave'>
  >),
  trace: z.strictObject({
    violin: name,
    from: name,
    to: name,
    ipv6: z.boolean().exactOptional(),
    tcp: z.int().min(1).max(65_535).exactOptional(),
    bytes: z.int().min(minProbeBytes).max(maxProbeBytes).exactOptional(),
    timeoutMs: z.int().min(1_000).max(maxProbeTimeoutMs).exactOptional()
  } satisfies Shape<Request<'trace'>>),
  check: z.strictObject({
    violin: name,
    checks: checks.exactOptional(),
    maxDeadlineMs: timeoutMs.exactOptional()
  } satisfies Shape<Request<'check'>>),
  captureHosts: z.strictObject({ violin: name, what: captured } satisfies Shape<Request<'captureHosts'>>)
}

const sessionTarget = { violin: name, entity: name, host: name.exactOptional() }

/** The request in the first frame of a session. */
export const sessionRequest: z.ZodType<ClientSessionRequest> = z.union([
  z.strictObject({
    ...sessionTarget,
    freezeId: name.exactOptional(),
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
