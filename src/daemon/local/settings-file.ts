/** The schema of `settings.json`. The reference page is generated from the descriptions of its fields. */
import * as z from 'zod'
import { isHostId } from '#core/admission/host-id.ts'
import { parseDurationMs } from '#core/base/duration.ts'
import { hex256, type HostId, type PublicKey } from '#core/base/ids.ts'
import { describeJsonMistake } from '#core/base/json.ts'
import { printable } from '#core/base/printable.ts'
import { closestMatch } from '#core/base/suggest.ts'
import { isName } from '#core/base/name.ts'
import { parseNetwork } from '#core/ip/networks.ts'
import type { Shape } from '#core/base/fields.ts'
import { adaptAfter } from '#core/layout/placement/adapt.ts'
import { isInterface } from '#core/base/name.ts'
import { isImageHashStart } from '#core/spec/image.ts'
import { isRegistry } from '#core/spec/image-reference.ts'

/** An owner in the settings, given by its key or by the id of its host. */
export type OwnerRef = PublicKey | HostId

/** Permissions of an owner's jetways. */
export interface FilePermission {
  readonly owner: OwnerRef
  readonly bridges?: readonly string[]
  readonly reach?: readonly string[]
}

export interface SettingsFile {
  readonly vms?: number
  readonly memoryMiB?: number
  readonly ownerMemoryMiB?: number
  readonly imagesMiB?: number
  readonly keptMiB?: number
  readonly ownerDiskMiB?: number
  readonly publicImages?: readonly string[]
  readonly insecureRegistries?: readonly string[]
  readonly cpus?: number
  readonly allow?: readonly OwnerRef[] | null
  readonly refuse?: readonly OwnerRef[]
  readonly netns?: boolean
  readonly shareUsr?: boolean
  readonly withoutJail?: boolean
  readonly relay?: boolean
  readonly mapPorts?: boolean
  readonly dialPrivate?: boolean
  readonly mdns?: boolean
  readonly exit?: boolean
  readonly exitExcept?: readonly string[]
  readonly moveMemory?: boolean
  readonly adaptAfter?: string
  readonly hostsFile?: string | null
  readonly systemdResolved?: boolean
  readonly dnsServers?: readonly string[]
  readonly metrics?: string
  readonly jetways?: readonly FilePermission[]
}

const maxListed = 4_096
/** Characters of an unknown name that an error quotes. */
const maxShownLength = 40
const owner = z.string().refine(isOwnerRef, 'must be an owner key or a host id')

const jetwayPermission = z.strictObject({
  owner: owner.meta({ description: 'Owner key or host id' }),
  bridges: z
    .array(z.string().refine(isInterface, 'not a name of an interface'))
    .max(64)
    .exactOptional()
    .meta({ description: 'Bridges of this host that its jetways can join; default: none' }),
  reach: z
    .array(z.string().refine(isReachable, 'neither `host` nor a network such as 10.1.0.0/16'))
    .max(256)
    .exactOptional()
    .meta({
      description:
        'Networks of this host that its jetways can reach, as CIDR, and `host` for the host itself; default: none'
    })
} satisfies Shape<FilePermission>)

const fields = {
  vms: z.int().min(0).max(100_000).exactOptional().meta({
    description: 'Machines that can run at once, both virtual machines and namespaces; default: 200'
  }),
  memoryMiB: z
    .int()
    .min(0)
    .exactOptional()
    .meta({ description: 'Memory of all machines, MiB; default: all of the host' }),
  ownerMemoryMiB: z.int().min(0).exactOptional().meta({
    description:
      'Memory of all machines of one owner, MiB; default: a quarter of `memoryMiB`. All owner keys of one host count as one owner'
  }),
  imagesMiB: z.int().min(0).exactOptional().meta({
    description:
      'Space for images and large files of topologies, MiB; default: 4096. Above it no image is fetched for a VIOLIN; you can still build and pull images'
  }),
  keptMiB: z.int().min(16).max(4_194_304).exactOptional().meta({
    description:
      'Space for the files of one machine with `keep:`, or of one shared folder, MiB; default: 8192. A virtual machine keeps the disk size of its first start'
  }),
  ownerDiskMiB: z.int().min(16).exactOptional().meta({
    description:
      'Space for the kept files, shared folders, checkpoints, snapshots, logs and trash of one owner, MiB; default: no limit. Above it, the trash of that owner is deleted, and its growing machines stop'
  }),
  publicImages: z
    .array(z.string().max(64).refine(isImageWord, 'neither a name nor a hash'))
    .max(maxListed)
    .exactOptional()
    .meta({
      description:
        'Images that every member can fetch from this host, by name or hash; default: `router`, `host` and `kernel`. Others go only to hosts of VIOLINs that use them'
    }),
  insecureRegistries: z
    .array(
      z.string().max(300).refine(isRegistry, 'write it as in the name of an image, such as registry.lan:5000')
    )
    .max(maxListed)
    .exactOptional()
    .meta({
      description:
        'Registries of container images that may use plain HTTP or any certificate, such as `registry.lan:5000`; default: only those on this host. Others in the network can then read your login and change the images'
    }),
  cpus: z.number().min(0.05).max(4_096).exactOptional().meta({
    description: 'Processor time of all VIOLINs; 1.5 is one and a half processors; default: no limit'
  }),
  allow: z.array(owner).max(maxListed).nullable().exactOptional().meta({
    description:
      'Other owners whose machines can run here, by owner key or host id; `[]`: nobody; null, the default: everybody. Your machines can go to each host that it names by id'
  }),
  refuse: z.array(owner).max(maxListed).exactOptional().meta({
    description:
      'Owners whose VIOLINs cannot run here, even if `allow` names them; default: none. `violin refuse OWNER` adds one'
  }),
  netns: z.boolean().exactOptional().meta({
    description:
      'Whether this host runs `netns` machines, which share its kernel. False also stops those that run now. Default: true for root. An ordinary user with subordinate ids runs them only in VIOLINs without another owner, which `violin settings` shows as null; other users run none'
  }),
  shareUsr: z.boolean().exactOptional().meta({
    description:
      'Whether machines with `usr: host` run here, and read the /usr of this host; default: false. It applies to every owner of `allow`. False also stops those that run now'
  }),
  withoutJail: z.boolean().exactOptional().meta({
    description:
      'Whether `uml` machines run without a jail if this host cannot create one; default: false. They can then reach the files and the network of their user. Only VIOLINs of this host and of the owners in `allow` run so. False also stops those that run now'
  }),
  relay: z.boolean().exactOptional().meta({
    description:
      'Whether this host relays connections and frames between members that cannot reach each other directly; default: true. False also ends the connections that it relays now'
  }),
  mapPorts: z.boolean().exactOptional().meta({
    description:
      'Whether this host asks the router of its network to forward its ports, by PCP, NAT-PMP or UPnP; default: false. Other members then reach it directly'
  }),
  dialPrivate: z.boolean().exactOptional().meta({
    description:
      'Whether the daemon dials private addresses of members through the default route; default: true. Hosting providers may report that as a scan'
  }),
  mdns: z.boolean().exactOptional().meta({
    description:
      'Whether this host announces itself on its LAN by mDNS, and looks for members there; default: true. It applies when the daemon starts'
  }),
  exit: z.boolean().exactOptional().meta({
    description:
      'Whether this host can be an exit, through which members of a private network reach the Internet with its address; default: false. `violin network exit offer` chooses the private network'
  }),
  exitExcept: z
    .array(
      z.string().refine((text) => parseNetwork(text) !== null, 'write a network such as 198.51.100.0/24')
    )
    .max(256)
    .exactOptional()
    .meta({
      description:
        'Public networks that members cannot reach through this exit, such as those of its site; default: none. Private networks and those to which this host has a route are always closed'
    }),
  moveMemory: z.boolean().exactOptional().meta({
    description:
      'Whether programs of `netns` machines that move from this host continue on the new one, with the help of criu; default: false. Criu gets rights of the host for this (docs/reference/threat-model.md)'
  }),
  adaptAfter: z
    .string()
    .refine(isAdaptTime, 'write a time from 10s to 7d, such as 10m')
    .exactOptional()
    .meta({
      description:
        'Time for which another host must have shorter paths before a vSwitch or a router of your VIOLINs moves there; default: 10m, at least 10s'
    }),
  hostsFile: z.string().max(4_096).startsWith('/').nullable().exactOptional().meta({
    description:
      'File for the names of the members of private networks (`violin network`); default: /etc/hosts, and null in a `violin lab`. With null none are written'
  }),
  systemdResolved: z.boolean().exactOptional().meta({
    description:
      'Whether systemd-resolved, where it runs, gets the name server and the domain of each private network; default: true'
  }),
  dnsServers: z
    .array(z.union([z.ipv4(), z.ipv6()], 'write an IP address, such as 192.0.2.53'))
    .min(1)
    .max(3)
    .exactOptional()
    .meta({
      description:
        'Name servers that resolve other names for devices, and for members that use this host as their exit; default: those of /etc/resolv.conf'
    }),
  metrics: z
    .string()
    .regex(/^(localhost|[\d.]{7,15}|\[[\da-f:.]{2,45}\]):\d{1,5}$/, 'write it as 127.0.0.1:9478')
    .exactOptional()
    .meta({
      description:
        'Address and port that serve `/metrics` for Prometheus, such as `127.0.0.1:9478`; default: none. Everybody who reaches it can read the names and traffic of VIOLINs'
    }),
  jetways: z.array(jetwayPermission).max(maxListed).exactOptional().meta({
    description:
      'Owners who can open jetways to the network of this host; default: none. `violin jetway allow OWNER` adds one'
  })
} satisfies Shape<SettingsFile>

export const settingsFile: z.ZodType<SettingsFile> = z.strictObject(fields)

const typeNames: Readonly<Record<string, string>> = {
  int: 'a whole number',
  number: 'a number',
  boolean: 'true or false',
  string: 'a text',
  array: 'a list',
  object: 'an object, as {"vms": 40}'
}

/** Returns valid settings, or else their first mistake. */
export function checkSettings(json: unknown): SettingsFile | string {
  const parsed = settingsFile.safeParse(json, { error: describeIssue })
  if (parsed.success) return parsed.data
  const [issue] = parsed.error.issues
  const where = issue?.path.join('.') ?? ''
  return `${where === '' ? '' : `${where}: `}${issue?.message ?? ''}`
}

/** Returns the mistake in one setting; null: it is valid. The value undefined stands for the default. */
export function settingsProblem(name: string, value: unknown): string | null {
  if (!Object.hasOwn(fields, name)) return describeUnknown(name)
  const checked = value === undefined ? {} : checkSettings({ [name]: value })
  return typeof checked === 'string' ? checked : null
}

/** Returns the value that a user means: JSON, a list with commas, or a text. */
export function settingFromText(name: string, text: string): unknown {
  const isJson = describeJsonMistake(text) === null
  const json: unknown = isJson ? JSON.parse(text) : text
  const isList = settingsProblem(name, '') === `${name}: must be ${typeNames['array']}`
  if (!isList || (isJson && typeof json === 'object')) return json
  return text.split(/[\s,]+/).filter((word) => word !== '')
}

function describeIssue(issue: z.core.$ZodRawIssue): string {
  const isList = Array.isArray(issue.input)
  if (issue.code === 'invalid_type') return `must be ${typeNames[issue.expected] ?? issue.expected}`
  if (issue.code === 'unrecognized_keys') return describeUnknown(issue.keys[0] ?? '')
  if (issue.code === 'too_small' && isList) return 'must not be empty'
  if (issue.code === 'too_small') return `must be at least ${issue.minimum}`
  if (issue.code === 'invalid_format') return 'must be an absolute path'
  if (issue.code !== 'too_big') return 'is not valid'
  if (typeof issue.input === 'number') return `must be at most ${issue.maximum}`
  return `must have at most ${issue.maximum} ${isList ? 'entries' : 'characters'}`
}

function describeUnknown(name: string): string {
  const shown = printable(name, maxShownLength)
  const meant = closestMatch(shown, Object.keys(fields))
  return `unknown setting ${shown}${meant === null ? '' : ` (did you mean ${meant}?)`}`
}

/** Returns the JSON Schema of the file. */
export function settingsSchema(): object {
  return z.toJSONSchema(settingsFile, { io: 'input' })
}

/** Returns whether a text is an owner key or a host id. */
export function isOwnerRef(text: string): text is OwnerRef {
  return hex256.test(text) || isHostId(text)
}

function isAdaptTime(text: string): boolean {
  const ms = parseDurationMs(text)
  return ms !== null && ms >= adaptAfter.minMs && ms <= adaptAfter.maxMs
}

function isImageWord(text: string): boolean {
  return isName(text) || isImageHashStart(text)
}

function isReachable(text: string): boolean {
  return text === 'host' || parseNetwork(text)?.isIpv6 === false
}
