/**
 * What a slice reports to its daemon; statuses from other hosts have the same form. The daemon checks them with these
 * schemas, because a slice runs next to untrusted guests and the daemon has the host's keys. Slices import only the types.
 */
import { accessLimits } from '#core/spec/access/words.ts'
import * as z from 'zod'
import type { Parsed } from '#core/base/fields.ts'
import { hex256, type HostId } from '#core/base/ids.ts'
import { printable } from '#core/base/printable.ts'
import { maxHistoryRuns, runIdPattern } from '#core/files/file-history.ts'
import { linkDirections } from '#core/spec/link.ts'
import { maxThreads } from '#core/spec/words.ts'
import { maxHostNics, maxWarnings } from '#core/spec/limits.ts'
import { diskModes, faultyParts, maxClockOffsetS, programFaults } from '#core/faults/machine-faults.ts'
import { healthStates, programStates } from '#core/status/program.ts'
import { kemText } from './trunks/kem.ts'
import { maxVolumes } from '#core/spec/words.ts'

/** Maximum number of rows in a list. No VIOLIN has as many entities or vLANs, and no slice as many ports. */
const maxRows = 2 * maxHostNics
/** The latest time that a Date can have. */
const maxTime = 8.64e15

/** Text from any source, made printable and shortened. */
export const text = z
  .string()
  .max(4_000)
  .transform((one) => printable(one, 2_000))
const word = z.string().max(128)
const count = z.number().min(0)
const hostId = word as unknown as z.ZodType<HostId>
const runId = z.string().regex(runIdPattern)
/** `rx`: frames to an entity, or from a peer. */
const traffic = { rxFrames: count, txFrames: count, rxBytes: count, txBytes: count }

export const fileHistory = z
  .array(z.object({ run: runId, until: z.int().min(0).max(maxTime) }))
  .max(maxHistoryRuns)

/** One start of a machine. */
export type EntityRun = Parsed<typeof entityRun>
const entityRun = z.object({
  id: runId,
  /** History of the archive with which the machine started; null: it started without one. */
  origin: fileHistory.nullable(),
  /** The kept files that it uses; absent: none. */
  keptSince: count.exactOptional(),
  /** The names of its volumes among the kept files; absent: none. */
  volumes: z.array(z.string().max(256)).max(maxVolumes).exactOptional(),
  /** It is frozen, because a host has got its copy for a move. */
  freeze: z.object({ id: runId, movesTo: hostId }).exactOptional()
})

const nicStatus = z.object({
  name: word,
  lan: word,
  mac: word,
  up: z.boolean(),
  /** Addresses assigned at run time, in addition to those in the record; absent: none. */
  given: z.array(z.cidrv4()).max(8).exactOptional()
})

export const machineFaults = z.object({
  program: z.enum(programFaults).exactOptional(),
  clockOffsetS: z.number().min(-maxClockOffsetS).max(maxClockOffsetS).exactOptional(),
  disk: z.object({ mode: z.enum(diskModes), delayMs: z.int().min(1).exactOptional() }).exactOptional(),
  isCrashed: z.literal(true).exactOptional(),
  endsAt: z.partialRecord(z.enum(faultyParts), z.int().min(0)).exactOptional()
})

export type EntityState = EntityStatus['state']
export type EntityStatus = Parsed<typeof entityStatus>
export const entityStatus = z.object({
  name: word,
  state: z.enum(['pending', 'booting', 'running', 'stopped', 'failed']),
  /** Why the entity failed or waits, in one line; the last lines of the console if it did not boot. */
  reason: text,
  /** The two parts of the reason, if a door has failed or a machine's host is the cause; absent: it has no remedy. */
  failure: z.object({ detail: text, remedy: text }).exactOptional(),
  /** The claim under which the entity runs on this host. */
  claim: count,
  /** A higher claim of another host; because of it, the entity's ports on this host are closed. */
  superseded: z.object({ claim: count, by: hostId }).nullable(),
  /** Whether this host will restart the entity after a pause. */
  again: z.boolean(),
  /** Its script has failed, and its machine stays up for sessions, with its links down. */
  canEnter: z.literal(true).exactOptional(),
  /** Its first process, in the slice's PID namespace; absent: its memory cannot be saved. */
  firstProcess: z.int().positive().exactOptional(),
  /** Absent: it has no machine now. Other hosts do not get it. */
  run: entityRun.exactOptional(),
  /** It has continued with the memory of a checkpoint; absent: it has booted. */
  isRestored: z.literal(true).exactOptional(),
  /** Its machine has not finished a change, live or by a restart; absent: it has. */
  isChanging: z.literal(true).exactOptional(),
  bootMs: z.number().nullable(),
  /** Absent: it has no watched program. */
  program: z
    .object({
      state: z.enum(programStates),
      exitStatus: z.int().min(0).max(255).nullable(),
      restarts: count,
      recentRestarts: count.exactOptional(),
      cannotStart: z.literal(true).exactOptional(),
      health: z.enum(healthStates).exactOptional(),
      checkOutput: text.exactOptional(),
      isPending: z.literal(true).exactOptional()
    })
    .exactOptional(),
  /** Absent: it has none. */
  faults: machineFaults.exactOptional(),
  /** It has run out of space for its files. */
  isDiskFull: z.literal(true).exactOptional(),
  /** Problems of an entity that runs, one line each; absent: none. */
  warnings: z
    .array(text)
    .transform((all) => all.slice(0, maxWarnings))
    .exactOptional(),
  nics: z.array(nicStatus).max(64)
})

export type SwitchStatus = Parsed<typeof switchStatus>
export const switchStatus = z.object({
  lan: word,
  active: hostId.nullable(),
  standby: hostId.nullable(),
  term: count,
  /** It has no vSwitch (core/wires). Each of its hosts names itself as the active when it is ready. */
  isWire: z.literal(true).exactOptional()
})

/** One side's key share of a trunk; the daemons exchange and authenticate it. */
export type KeyShare = Parsed<typeof keyShare>
export const keyShare = z.strictObject({
  /** Ephemeral X25519 public key. */
  publicKey: z.string().regex(hex256),
  /** The receiver index in datagrams to this side. */
  index: z.int().min(1).max(0xffff_ffff),
  /** UDP addresses of this slice's socket, best first. */
  candidates: z.array(z.strictObject({ ip: z.ipv4(), port: z.int().min(1).max(65_535) })).max(16),
  /** ML-KEM-768: an encapsulation key in an offer, a ciphertext in its answer. Absent: the agreement uses X25519 alone. */
  kem: z.string().regex(kemText).exactOptional()
})

/** Other hosts send this, too. */
export type TrunkStatus = Parsed<typeof trunkStatus>
const trunkStatus = z.object({
  peer: hostId,
  up: z.boolean(),
  rttMs: z.number().nullable(),
  /** The `PathRoundTrips` of core/wires. */
  delay: z.object({ baseMs: count, recentMs: count, formerBaseMs: count.exactOptional() }).exactOptional(),
  /** Smoothed deviation of the round trip; null without a path. */
  jitterMs: count.nullable(),
  /** Share of the peer's datagrams that the path loses; null: too few have arrived. */
  loss: count.nullable(),
  /** See core/status/unwell-hosts.ts. */
  probes: z
    .object({
      sent: count,
      lost: count,
      queueMs: count,
      drops: z.object({ share: count, bitsPerSecond: count }).exactOptional()
    })
    .exactOptional(),
  /** Present while the frames leave this host through a further uplink. */
  isOnBackup: z.literal(true).exactOptional(),
  /** Rate of the path to the peer in bits per second; null: not measured. */
  rate: count.nullable(),
  /** The peer's current address, `ip:port`; null without a path. */
  address: word.nullable(),
  /** The host that relays datagrams to the peer; absent: no host relays them. */
  relay: hostId.exactOptional(),
  /** `relayed`: through the daemon or a slice of a third host. `tunnelled`: over the connection of the two daemons. */
  path: z.enum(['direct', 'relayed', 'tunnelled']).exactOptional(),
  /** Longest datagram that the path carries. */
  datagramBytes: count.exactOptional(),
  /** The vLANs whose frames take this trunk as a shortcut now. */
  shortcuts: z.array(word).max(maxRows).exactOptional(),
  /** The datagrams with frames from the peer, since the start of the forwarder. */
  datagrams: z.object({ received: count, lost: count }).exactOptional(),
  ...traffic,
  /** Rejected datagrams: forged, replayed, or of an expired session. */
  rejected: count
})
export const trunkStatuses = z.array(trunkStatus).max(maxRows)
export type TrunkPathKind = NonNullable<TrunkStatus['path']>

/** Dropped frames by reason (frame/drops.ts). A slice of another release may report other reasons. */
export type DropStatus = Parsed<typeof dropStatuses>[number]
export const dropStatuses = z.array(z.object({ reason: word, frames: count })).max(64)

/** The queue of one direction of a link (frame/links/direction.ts). */
const queueCounters = z.object({
  direction: z.enum(linkDirections),
  frames: count,
  bytes: count,
  sentFrames: count,
  sentBytes: count,
  sojournUs: count,
  drops: count,
  marks: count
})

/** Frames to the local ports of a vLAN with access rules. */
const accessCounters = z.object({
  /** By the rule that allowed or denied them. */
  rules: z.array(count).max(accessLimits.rules),
  unmatched: count,
  forged: count,
  unsupported: count
})

/** See core/status/timing.ts. */
const timing = z.object({
  frames: count,
  lateMs: count,
  delayMs: count,
  drops: count,
  elapsedMs: count,
  busyMs: count,
  waitMs: count,
  stolenMs: count,
  stalledMs: count
})

/** Counters since the start of the forwarder. A vNIC's counters restart at 0 when its machine restarts. */
export type SliceCounters = Parsed<typeof sliceCounters>
export const sliceCounters = z.object({
  nics: z
    .array(
      z.object({
        entity: word,
        nic: word,
        lan: word,
        ...traffic,
        drops: dropStatuses,
        queues: z.array(queueCounters).max(2).exactOptional()
      })
    )
    .max(maxRows),
  lans: z
    .array(
      z.object({
        lan: word,
        drops: dropStatuses,
        access: accessCounters.exactOptional(),
        /** This host is its vSwitch. */
        isActive: z.literal(true).exactOptional()
      })
    )
    .max(maxRows),
  trunks: trunkStatuses,
  /** The `datagrams` of each trunk in the time of `timing.recent`; absent: the counters come from an older host. */
  recentDatagrams: z
    .array(z.object({ peer: hostId, received: count, lost: count }))
    .max(maxRows)
    .exactOptional(),
  /** Processor time of each forwarding thread since its start. */
  threadsCpuMs: z.array(count).max(maxThreads),
  /** Absent: no thread has reported yet. */
  timing: z.object({ total: timing, recent: timing }).exactOptional()
})

export type SliceStatus = Parsed<typeof sliceStatus>
export const sliceStatus = z.object({
  contract: count,
  /** Its machines can have bind stores. Absent: they cannot. */
  keepsBinds: z.boolean().exactOptional(),
  /** Its `releaseNumber`. Absent: it has release 0.6.0. */
  release: count.exactOptional(),
  /** Process id in the slice's own PID namespace. */
  pid: count,
  version: count,
  port: count,
  /** Resident memory of the slice's process, without its machines. */
  memoryBytes: count,
  entities: z.array(entityStatus).max(maxRows),
  switches: z.array(switchStatus).max(maxRows),
  trunks: trunkStatuses,
  /** Absent: the forwarder did not answer in time. */
  drops: dropStatuses.exactOptional()
})

/** Events, sent to every connection that said hello. */
export type SliceEvent = Parsed<typeof sliceEvent>
export const sliceEvent = z.discriminatedUnion('kind', [
  z.object({ kind: z.literal('entity'), entity: entityStatus }),
  z.object({ kind: z.literal('switch'), status: switchStatus }),
  // `direct`: no third host and no daemon forwards the datagrams.
  z.object({ kind: z.literal('trunk'), peer: hostId, up: z.boolean(), direct: z.boolean() }),
  // The changed files of a machine that ends are among the kept files (copies/former-roots.ts), or lost because of `problem`.
  z.object({ kind: z.literal('former-root'), entity: word, problem: text.exactOptional() }),
  // The slice needs a new session with a peer.
  z.object({ kind: z.literal('trunk-wanted'), peer: hostId }),
  // The kernel of this host has reported a multicast group in a private network.
  z.object({ kind: z.literal('groups-changed') }),
  // A datagram from the daemon of a peer.
  z.object({
    kind: z.literal('datagram'),
    peer: hostId,
    datagram: z.custom<Uint8Array>((one) => one instanceof Uint8Array)
  }),
  // An entity needs a TAP, which only the daemon can create. For a netns entity, the slice has sent the network namespace
  // to the daemon's `fd.sock` with the text `netns VIOLIN ENTITY`. A daemon that connects later gets the event again.
  z.object({
    kind: z.literal('tap-wanted'),
    entity: word,
    nic: word,
    mac: word,
    mtu: count,
    /** Whether its frames have offloads; absent: they have none. */
    offload: z.boolean().exactOptional()
  })
])

/** Schemas of the answers that the daemon reads. Other methods have empty answers. */
export const sliceAnswers = {
  hello: sliceStatus,
  status: sliceStatus,
  counters: sliceCounters,
  trunkOffer: keyShare,
  ping: z.union([
    z.object({ kind: z.enum(['no-port', 'no-reply']) }),
    z.object({
      kind: z.literal('reply'),
      rttMs: count,
      isSourceDown: z.boolean(),
      isDown: z.boolean(),
      deniedBy: z.int().nullable()
    })
  ]),
  hold: z.object({ isDone: z.boolean() }),
  handoff: z.object({ active: hostId, term: count })
}
