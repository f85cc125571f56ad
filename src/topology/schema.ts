/** Schema of topology files, published for editors as config/topology.schema.json. */
import { isLongAlias, maxAliases } from '#core/spec/aliases.ts'
import { specLimits } from '#core/spec/limits.ts'
import { type MachineDriver, machineDrivers } from '#core/spec/drivers.ts'
import * as z from 'zod'
import { isExcludePattern } from '#core/files/folder-entries.ts'
import { maxExcludePatterns, maxPatternLength } from '#core/spec/stored-files.ts'
import type { Shape } from '#core/base/fields.ts'
import { memoryPattern, parseMemoryMiB } from '#core/spec/memory.ts'
import { maxPublishedPorts } from '#core/spec/published-port.ts'
import {
  type LinkDirectionName,
  linkDirections,
  linkParameters,
  parseLinkParameter,
  linkParameterHint
} from '#core/spec/link.ts'
import { type ConditionName, conditionWords } from '#core/spec/link/conditions.ts'
import { type Jetway, jetwayModes, type LanService, maxCableEnds, maxNicsPerEntity } from '#core/spec/spec.ts'
import type { Word, Written } from '#core/spec/word-types.ts'
import {
  type ContainerSettings,
  containerWords,
  type EntityWords,
  entityWords,
  type Keep,
  type LanWords,
  lanWords,
  type NatKind,
  natKinds,
  type PlacementWords,
  placementWords,
  ruleWords,
  type ViolinWords,
  violinWords
} from '#core/spec/words.ts'
import { isFileContent } from './local-files.ts'
import { asBoolean, asNumber, booleanScalar, integerBetween } from './scalars.ts'
import { checkKeys, type FileCheck, fileChecks } from './checks/schema.ts'
import { include } from './include.ts'
import { variables } from './variables.ts'
import { storageSchemas } from './volumes.ts'
import { text, wordSchemas } from './words.ts'

/** Maximum number of entities in a file, and of `count`. */
export const maxEntities: number = specLimits.entities

/** A local file: its path, or its content (several lines). The limit of all files applies to the content. */
const localFile = z
  .string()
  .refine((value) => isFileContent(value) || value.length <= 256, 'is longer than 256 characters')
const scalar = z.union([z.string(), z.number(), z.boolean()])

function linkWord(isValid: (text: string) => boolean, hint: string, description: string): LinkWord {
  return z
    .preprocess(
      asNumber,
      z.union([z.string().max(256), z.number()]).refine((value) => isValid(String(value)), hint)
    )
    .exactOptional()
    .meta({ description })
}
type LinkWord = z.ZodExactOptional<z.ZodType<string | number | boolean>>

const conditions: Record<ConditionName, LinkWord> = {
  ...(Object.fromEntries(
    Object.entries(conditionWords).map(([word, { read, hint, brief }]) => [
      word,
      linkWord((text) => read(text) !== null, hint, brief)
    ])
  ) as Record<ConditionName, LinkWord>),
  ecn: booleanScalar.exactOptional().meta({ description: conditionWords.ecn.brief })
}

/** With an `id`, the published schema has a part once, and refers to it. */
const oneDirection = z.strictObject(conditions).meta({ id: 'conditions' })
const direction = (description: string): z.ZodExactOptional<z.ZodType<FileConditions>> =>
  oneDirection.exactOptional().meta({ description })

/** The settings of a link that a step of an experiment can set, too. */
export const linkWords: Record<ConditionName | 'seed', LinkWord> &
  Record<LinkDirectionName, ReturnType<typeof direction>> = {
  ...conditions,
  send: direction('The keywords above, only for the frames that the machine sends'),
  receive: direction('The same for the frames that the machine receives'),
  seed: linkWord(
    (text) => parseLinkParameter('seed', text) !== null,
    linkParameterHint('seed'),
    linkParameters.seed.brief
  )
}

const link = z
  .strictObject({
    ...linkWords,
    down: booleanScalar.exactOptional().meta({ description: 'The link is down' }),
    carrier: booleanScalar
      .exactOptional()
      .meta({ description: 'false: the link is down, and the interface of the machine has no carrier' })
  } satisfies Shape<FileLink>)
  .meta({ id: 'link' })
  .exactOptional()
  .meta({ description: 'Impairments of the link between this vNIC and its vLAN' })

const nic = z.strictObject({
  name: text.exactOptional().meta({ description: 'Name inside the machine (default: eth0, eth1… in order)' }),
  lan: text.meta({ description: 'The vLAN of this vNIC' }),
  ip: text
    .exactOptional()
    .meta({ description: 'IPv4 address, or `none` (default: the next free one of the vLAN)' }),
  ipv6: text
    .exactOptional()
    .meta({ description: 'IPv6 address, or `none` (default: the next free one of the vLAN)' }),
  link
} satisfies Shape<FileNic>)

/** The fields of a part of a file that are not declared as words. */
type OwnFields<T> = Omit<
  T,
  keyof (ViolinWords & EntityWords & PlacementWords & ContainerSettings) | 'snapshot' | 'nic' | 'readonly'
>

const hasDefault = (word: Word): boolean => word.hasDefault === true

const excludePattern = z
  .string()
  .refine(
    (pattern) => new TextEncoder().encode(pattern).length <= maxPatternLength,
    `is longer than ${maxPatternLength} bytes`
  )
  .refine(
    isExcludePattern,
    'is not a pattern: write a name or a path inside the folder, such as "*.log" or build/cache'
  )
const sharedFolder = z.union([
  z.string().max(256).nullable(),
  z.strictObject({
    from: z.string().min(1).max(256).meta({ description: 'Folder beside the topology file' }),
    exclude: z.array(excludePattern).max(maxExcludePatterns).exactOptional().meta({
      description: 'Names or paths that are not sent, with the wildcards of .gitignore'
    })
  })
])

const settings = {
  driver: z.enum(machineDrivers).exactOptional().meta({
    description:
      'How machines run: `uml` as User-Mode Linux virtual machines, `netns` in network namespaces, `qemu` as virtual machines of QEMU, which also boot disk images (default: uml)'
  }),
  image: text.exactOptional().meta({
    description:
      'Image: tiny (busybox, the default), router (FRR, nftables…), another image of the host, or a container image such as frrouting/frr:10.2'
  }),
  ...wordSchemas(containerWords),
  memory: z
    .string()
    .refine((value) => parseMemoryMiB(value) !== null, 'is not a memory size: write 64M or 1G')
    .meta({ pattern: memoryPattern.source })
    .exactOptional()
    .meta({
      description:
        'Memory of the machine with its files, such as 128M. Without it, the programs of a `netns` machine have no limit of their own'
    }),
  files: z.record(z.string(), localFile).exactOptional().meta({
    description: 'Path inside the machine → file or folder beside the topology file, or the content of a file'
  }),
  shared: z.record(z.string(), sharedFolder).exactOptional().meta({
    description:
      'Path inside the machine → folder beside the topology file, `{ from: FOLDER, exclude: [PATTERN] }`, or "" for an empty one. Machines on the same host share one copy of the folder'
  }),
  run: z
    .string()
    .refine((value) => /\s/.test(value) || value.length <= 256, 'is longer than 256 characters')
    .exactOptional()
    .meta({
      description:
        'A command, a script beside the topology file, or its text, run once inside. Output lines that begin with `violin: ` are warnings of `up`'
    }),
  ...wordSchemas(placementWords, hasDefault),
  ...storageSchemas,
  env: z.record(z.string(), scalar).exactOptional().meta({
    description:
      'Environment of the program, the script and exec. Only the program gets names with `.` or `-`'
  }),
  ...wordSchemas(entityWords, hasDefault)
} satisfies Shape<OwnFields<FileSettings>>

const alias = z.string().refine(isLongAlias, 'is not a host name: use letters, digits, `_`, `.` and `-`')
const aliasSchema: z.ZodRawShape = {
  alias: z
    .union([alias, z.array(alias).max(maxAliases)])
    .exactOptional()
    .meta({ description: 'Further names of the machine in /etc/hosts, such as PC_1' })
}

const natWithKind = z.strictObject({
  outside: text.meta({ description: 'The outside vLAN' }),
  kind: z.enum(natKinds).meta({ description: 'How the NAT maps ports and filters packets' })
})
const natSchema: z.ZodRawShape = {
  nat: z.union([text, natWithKind]).exactOptional().meta({
    description:
      'The outside vLAN: packets to it get the address of the router. With `kind:`, the router also drops unsolicited packets'
  })
}

const entity = z.strictObject({
  lan: text.exactOptional().meta({ description: 'Short form for a single vNIC on this vLAN' }),
  ip: text.exactOptional().meta({ description: 'IPv4 address of that vNIC, or `none`' }),
  ipv6: text.exactOptional().meta({ description: 'IPv6 address of that vNIC, or `none`' }),
  link,
  nics: z
    .array(z.union([text.transform((lan) => ({ lan })), nic]))
    .max(maxNicsPerEntity)
    .exactOptional()
    .meta({ description: 'Its vNICs, instead of `lan:`; the name of a vLAN stands for `{ lan: NAME }`' }),
  ports: z.array(text).min(1).max(maxPublishedPorts).exactOptional().meta({
    description:
      '`8080:80` connects port 8080 of the host to its port 80: a short form for a jetway with `mode: ports`'
  }),
  ...wordSchemas(placementWords, (word) => !hasDefault(word)),
  count: integerBetween(1, maxEntities).exactOptional().meta({ description: 'Creates name1 … nameN' }),
  frr: localFile.exactOptional().meta({ description: 'FRR configuration file, instead of a generated one' }),
  firewall: localFile
    .exactOptional()
    .meta({ description: 'File with nftables rules, relative to the topology file' }),
  ...wordSchemas(entityWords, (word) => !hasDefault(word)),
  ...natSchema,
  ...aliasSchema,
  click: z
    .strictObject({
      program: text.meta({ description: 'Path inside the machine, from its image or `files:`' }),
      config: localFile.meta({ description: 'Configuration file, relative to the topology file' })
    })
    .exactOptional()
    .meta({
      description: 'A program such as Click that forwards instead of the kernel; restarted when it exits'
    }),
  ...settings
} satisfies Shape<OwnFields<FileEntity>>)

const lanLink = link.meta({
  description:
    'Defaults for the `link:` of each vNIC on it. A frame passes the links of its sender and its receiver'
})

const service = z.preprocess(asBoolean, z.union([z.literal(true), text])).exactOptional()

const lan = z.strictObject({
  ...wordSchemas(lanWords),
  link: lanLink,
  vswitch: z
    .array(text)
    .max(64)
    .exactOptional()
    .meta({ description: 'Candidates for the vSwitch, in order' }),
  gateway: text.exactOptional().meta({
    description: 'Router for the default route; none: vHosts have no default route'
  }),
  dhcp: service.meta({
    description: 'DHCP server: true for the router of the vLAN, or the name of a machine'
  }),
  dns: service.meta({ description: 'DNS server: true for the router of the vLAN, or the name of a machine' }),
  ra: service.meta({
    description: 'Router advertisements: true for the router of the vLAN, or the name of a machine'
  })
} satisfies Shape<Omit<FileLan, keyof LanWords>>)

const cable = z.strictObject({
  ends: z.array(text).length(maxCableEnds).meta({
    description: 'The two interfaces, each as `MACHINE:NIC`. The machines get them as further vNICs'
  }),
  ...wordSchemas(lanWords, (word) => word.key !== 'cable'),
  link: lanLink
} satisfies Shape<Omit<FileCable, keyof LanWords>>)

const jetway = z.strictObject({
  lan: text.meta({ description: 'The vLAN to connect' }),
  on: text.exactOptional().meta({
    description: 'The host with the real network, by name or id; not for mode ports'
  }),
  mode: z.enum(jetwayModes).meta({
    description:
      'nat: address translation on the host; bridge: port of a bridge of the host; ports: ports of the host that applies the file lead to machines'
  }),
  bridge: text.exactOptional().meta({ description: 'Bridge of the host, for mode bridge' }),
  interface: text.exactOptional().meta({
    description:
      'For mode bridge, instead of `bridge` and `on`: a new interface of the host that applies the file'
  }),
  ports: z.array(text).min(1).max(maxPublishedPorts).exactOptional().meta({
    description: 'For mode ports: `8080:web:80` connects port 8080 of the host to port 80 of web'
  }),
  ip: text.exactOptional().meta({
    description:
      "Address on the vLAN (default: the next free one); in mode bridge only for the host's `interface` (default: none)"
  }),
  enabled: booleanScalar.exactOptional().meta({
    description:
      'Open or closed (default: last state set by `violin jetway on|off`, initially closed, but open in mode ports)'
  }),
  optional: booleanScalar.exactOptional().meta({
    description:
      'For mode nat or with `interface`, instead of `on` and `enabled`: open on the host that applies the file if that permits it, and otherwise left out with a warning'
  })
} satisfies Shape<FileJetway>)

const file = z.strictObject({
  name: text.meta({ description: 'Name of the VIOLIN' }),
  include: include.exactOptional().meta({
    description: 'Other topology files, whose entries this file extends or replaces'
  }),
  vars: variables.exactOptional().meta({
    description:
      'Variables and their defaults: `${NAME}` in a value is replaced; `--set NAME=VALUE` changes one'
  }),
  driver: settings.driver,
  ...wordSchemas(violinWords),
  defaults: z
    .strictObject(settings)
    .exactOptional()
    .meta({ description: 'Values for all machines that do not set their own' }),
  lans: z
    .record(z.string(), lan)
    .meta({ description: 'The vLANs, by name; a file with `links:` can omit them' }),
  links: z.record(z.string(), cable).exactOptional().meta({
    description: 'Cables between two interfaces, by name: a short form for vLANs with `cable: true`'
  }),
  hosts: z
    .record(z.string(), entity.nullable())
    .exactOptional()
    .meta({ description: 'The vHosts, by name: machines, not hosts of the mesh' }),
  routers: z
    .record(z.string(), entity.nullable())
    .exactOptional()
    .meta({ description: 'The vRouters, by name: machines that forward between their vLANs' }),
  jetways: z
    .record(z.string(), jetway)
    .exactOptional()
    .meta({ description: 'Connections of vLANs to real networks, by name' }),
  checks: fileChecks.exactOptional().meta({
    description: 'Conditions that `violin check` tests, by name. Changing them restarts nothing'
  })
} satisfies Shape<OwnFields<TopologyFile>>)

export const schema: z.ZodType<TopologyFile> = file

/** A folder of `shared:`; null or empty: it begins empty. */
export type FileFolder = string | null | { readonly from: string; readonly exclude?: readonly string[] }

export interface FileSettings extends Written<ContainerSettings & EntityWords & PlacementWords> {
  readonly driver?: MachineDriver
  readonly image?: string
  readonly memory?: string
  readonly files?: Readonly<Record<string, string>>
  readonly shared?: Readonly<Record<string, FileFolder>>
  readonly keep?: false | Keep
  readonly readonly?: unknown
  readonly run?: string
  readonly env?: Readonly<Record<string, string | number | boolean>>
  readonly snapshot?: unknown
  readonly nic?: unknown
}

export interface FileNic {
  readonly name?: string
  readonly lan: string
  readonly ip?: string
  readonly ipv6?: string
  readonly link?: FileLink
}

export type FileConditions = Readonly<Partial<Record<ConditionName, string | number | boolean>>>

/** A link in the file. */
export interface FileLink extends FileConditions {
  readonly send?: FileConditions
  readonly receive?: FileConditions
  readonly seed?: string | number | boolean
  readonly down?: boolean
  readonly carrier?: boolean
}

export interface FileEntity extends FileSettings {
  readonly lan?: string
  readonly ip?: string
  readonly ipv6?: string
  readonly link?: FileLink
  readonly nics?: readonly FileNic[]
  readonly ports?: readonly string[]
  readonly count?: number
  readonly nat?: string | { readonly outside: string; readonly kind: NatKind }
  readonly frr?: string
  readonly firewall?: string
  readonly click?: { readonly program: string; readonly config: string }
}

export interface FileLan extends Written<LanWords>, Readonly<Partial<Record<LanService, true | string>>> {
  readonly vswitch?: readonly string[]
  readonly gateway?: string
  readonly link?: FileLink
}

export interface FileCable extends Written<LanWords> {
  readonly ends: readonly string[]
  readonly link?: FileLink
}

export interface FileJetway {
  readonly lan: string
  readonly on?: string
  readonly mode: Jetway['mode']
  readonly bridge?: string
  readonly interface?: string
  readonly ports?: readonly string[]
  readonly ip?: string
  readonly enabled?: boolean
  readonly optional?: boolean
}

/** The content of a topology file. */
export interface TopologyFile extends Written<ViolinWords> {
  readonly name: string
  readonly include?: string | readonly string[]
  readonly vars?: Readonly<Record<string, string | number | boolean>>
  readonly driver?: MachineDriver
  readonly defaults?: FileSettings
  readonly lans: Readonly<Record<string, FileLan>>
  readonly links?: Readonly<Record<string, FileCable>>
  readonly hosts?: Readonly<Record<string, FileEntity | null>>
  readonly routers?: Readonly<Record<string, FileEntity | null>>
  readonly jetways?: Readonly<Record<string, FileJetway>>
  readonly checks?: Readonly<Record<string, FileCheck>>
}

const entityKeys = Object.keys(entity.shape)
const linkKeys = (place: string): [string, string[]][] => [
  [place, [...Object.keys(linkWords), 'down', 'carrier']],
  ...linkDirections.map((name): [string, string[]] => [`${place}.${name}`, Object.keys(conditionWords)])
]

/** The allowed keys at each place of a file (`*`: any name), for suggestions. */
export const keysBySection: ReadonlyMap<string, readonly string[]> = new Map([
  ['', Object.keys(file.shape)],
  ['defaults', Object.keys(settings)],
  ['lans.*', Object.keys(lan.shape)],
  ['links.*', Object.keys(cable.shape)],
  ...linkKeys('lans.*.link'),
  ...linkKeys('links.*.link'),
  ['jetways.*', Object.keys(jetway.shape)],
  ['checks.*', checkKeys],
  ...['hosts', 'routers'].flatMap((section): [string, string[]][] => [
    [`${section}.*`, entityKeys],
    [`${section}.*.rules.*`, Object.keys(ruleWords)],
    [`${section}.*.nat`, Object.keys(natWithKind.shape)],
    [`${section}.*.click`, ['program', 'config']],
    ...linkKeys(`${section}.*.link`),
    [`${section}.*.nics.*`, Object.keys(nic.shape)],
    ...linkKeys(`${section}.*.nics.*.link`)
  ])
])

/** Keys of later releases, which get an error message of their own. */
export const plannedKeys: ReadonlySet<string> = new Set(['offer', 'kernel'])

/** Returns the JSON Schema of topology files. */
export function jsonSchema(): object {
  return z.toJSONSchema(schema, { io: 'input' })
}

/** Returns the JSON Schema for editors, which see `count: ${n}` before variables are replaced. */
export function editorSchema(): object {
  return z.toJSONSchema(schema, {
    io: 'input',
    override: ({ jsonSchema: one }) => {
      if (one.required?.includes('lans') === true) one.required = one.required.filter((key) => key !== 'lans')
      const { description, ...value } = one
      const isPlainText = one.type === 'string' && one.enum === undefined && one.pattern === undefined
      const isScalar = ['string', 'integer', 'number', 'boolean'].includes(String(one.type))
      if (!isScalar || isPlainText) return
      for (const key of Object.keys(value)) delete one[key]
      one.anyOf = [value, { type: 'string', pattern: String.raw`\$\{[^{}]+\}` }]
      if (description !== undefined) one.description = description
    }
  })
}
