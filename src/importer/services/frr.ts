/** Finds the configuration of FRR, Quagga or Zebra among the files of a node. */
import { latin1Text } from '#core/base/text-file.ts'
import { hash } from 'node:crypto'
import { listFirst } from '#core/base/list-first.ts'
import { takesChanges } from '#core/files/lab-paths.ts'
import { frrDaemonsPath, frrPath, vtyshPath } from '#core/routing/config-paths.ts'
import { enabledDaemons, frrDaemons } from '#core/routing/frr.ts'
import type { ForeignFile, ForeignNode, Notes, Place } from '../foreign.ts'
import { type Address, type Address6, parseAddress, parseAddress6 } from '../network/subnets.ts'

export const frrFolder = '/etc/frr'
/** Begins the last line of a joined configuration, which has the checksum of its parts. */
export const checksumComment = '! joined from files with the checksum '

/** Lines that a note names. */
const maxNamed = 8
/** Folders of the configuration, and daemons with a file of their own. */
const folders = [frrFolder, '/etc/quagga', '/etc/zebra'] as const
const daemons = [
  'zebra',
  'ospfd',
  'ospf6d',
  'bgpd',
  'ripd',
  'ripngd',
  'isisd',
  'pimd',
  'staticd',
  'bfdd',
  'ldpd',
  'babeld',
  'eigrpd',
  'vrrpd',
  'pbrd',
  'nhrpd',
  'pathd',
  'pim6d',
  'fabricd',
  'mgmtd'
]
/** Files that are no part of the configuration. */
const ignoredFiles: ReadonlySet<string> = new Set([
  'daemons',
  'vtysh.conf',
  'debian.conf',
  'daemons.conf',
  'support_bundle_commands.conf'
])
/** Names of FRR's services in labs. */
export const frrServices: readonly string[] = ['frr', 'quagga', 'zebra']

export interface FoundFrr {
  /** Null: none. */
  readonly conf: ForeignFile | null
  /** First address of each vNIC in the configuration, by its name in the lab. */
  readonly addresses: ReadonlyMap<string, Address>
  readonly ipv6: ReadonlyMap<string, Address6>
  /** The other files of the node. */
  readonly rest: readonly ForeignFile[]
}

/** Separates the FRR configuration from the files of a node, and joins the files of single daemons. */
export function findFrr(node: ForeignNode, notes: Notes): FoundFrr {
  const { name, files } = node
  for (const folder of folders) {
    const folderFiles = files.filter(({ path }) => path.startsWith(`${folder}/`))
    const combined = folderFiles.find(({ path }) => /\/(frr|Quagga)\.conf$/.test(path))
    const parts = daemons.flatMap((daemon) =>
      folderFiles.filter(({ path }) => path === `${folder}/${daemon}.conf`)
    )
    const [first] = combined === undefined ? parts : [combined]
    if (first === undefined) continue
    const sources = combined === undefined ? parts : [combined]
    // Only /etc/frr arrives, because the image's FRR reads no other folder.
    const replaced = folder === frrFolder ? folderFiles.filter(isGeneratedFrrFile) : folderFiles
    for (const file of replaced) {
      const base = file.path.slice(folder.length + 1)
      if (!sources.includes(file) && !ignoredFiles.has(base))
        notes.add(
          file.place,
          'files',
          `${file.path} of ${name} is not imported: it does not belong to the configuration of FRR`
        )
    }
    const list = folderFiles.find(({ path }) => path === `${folder}/daemons`)
    // Last, so that FRR reports the line numbers of the lab's file.
    const text = joinFiles(
      [...sources, ...(list === undefined ? [] : [emptyConfig(list)])].map((file) => file.data)
    )
    const data = Buffer.from(
      folder === frrFolder ? text : withQuaggaDefaults(withFrrDebugging(text)),
      'latin1'
    )
    return {
      conf: { path: frrPath, mode: 0o644, data, place: first.place },
      ...addressesIn(sources, node),
      rest: files.filter((file) => !replaced.includes(file))
    }
  }
  const file = files.find(({ path }) => folders.some((folder) => path === `${folder}/daemons`))
  const conf = file === undefined ? null : emptyConfig(file)
  const rest = files.filter((one) => one !== file || one.path === frrDaemonsPath)
  return { conf, addresses: new Map(), ipv6: new Map(), rest }
}

/** The files from which a node's configuration comes. */
export interface FrrSources {
  readonly folder: string
  /** Names of the files that are joined if they exist, without `.conf`; none: the lab has /etc/frr/frr.conf. */
  readonly parts: readonly string[]
  /** Whether the lab has a file `daemons`. */
  readonly listsDaemons: boolean
}

export function frrSourcesOf({ files }: Pick<ForeignNode, 'files'>): FrrSources {
  const has = (wanted: string): boolean => files.some(({ path }) => path === wanted)
  const combined = ['Quagga', 'frr']
  const single = daemons
  const folder =
    folders.find((one) => [...combined, ...single].some((name) => has(`${one}/${name}.conf`))) ??
    folders.find((one) => has(`${one}/daemons`)) ??
    frrFolder
  const whole = combined.find((name) => has(`${folder}/${name}.conf`))
  const parts = has(frrPath) ? [] : whole === undefined ? single : [whole]
  return { folder, parts, listsDaemons: has(`${folder}/daemons`) }
}

/** Returns whether VIOLIN writes a file itself in a node that runs its FRR. */
export function isGeneratedFrrFile({ path }: ForeignFile): boolean {
  return path === frrPath || path === vtyshPath
}

/** Returns the configuration in a bound folder that can follow the lab's. It returns to the lab, so it must not be converted. */
export function boundFrrConf({ files }: ForeignNode): ForeignFile | undefined {
  return files.find(
    ({ path, bind }) => path === frrPath && bind?.path === frrFolder && takesChanges(bind.source)
  )
}

/** Adds the checksum by which a machine finds out that the parts of its configuration changed. */
export function withChecksum(conf: ForeignFile, files: readonly ForeignFile[]): ForeignFile {
  const { folder, parts } = frrSourcesOf({ files })
  if (parts.length === 0) return conf
  const contents = parts.flatMap(
    (name) => files.find(({ path }) => path === `${folder}/${name}.conf`)?.data ?? []
  )
  const line = `${checksumComment}${hash('sha1', Buffer.concat(contents))}\n`
  return { ...conf, data: Buffer.concat([conf.data, Buffer.from(line)]) }
}

/** Adds a note if the configuration starts daemons that the lab's file `daemons` does not enable. */
export function noteAddedDaemons(node: ForeignNode, conf: ForeignFile, notes: Notes): void {
  const { folder } = frrSourcesOf(node)
  const list = node.files.find(({ path }) => path === `${folder}/daemons`)
  if (list === undefined) return
  const enabled = new Set(['staticd', ...frrDaemons(latin1Text(emptyConfig(list).data))])
  const added = frrDaemons(latin1Text(conf.data)).filter((name) => !enabled.has(name))
  const why = 'an image of VIOLIN starts each configured daemon'
  if (added.length > 0)
    notes.add(
      list.place,
      'routing',
      `${node.name} runs ${added.join(', ')}, which this file does not enable: ${why}`
    )
}

/** Lines of `daemons` that apply, or that concern only FRR's own scripts. `-A` and `-s` change no routing. */
const appliedSetting =
  /^(?:\w+d|zebra|vtysh_enable|watchfrr_\w+|MAX_FDS|\w+_enable)=|^frr_profile=\W*(?:datacenter|traditional)?\W*$|^\w+_options=(?:["'()\s]|-[As] *[\d.:]+|--daemon|-d)*$/
/** Lines of vtysh.conf that VIOLIN's own file makes up for. */
const usualVtyshLine = /^(?:service integrated-vtysh-config$|hostname |username )/

/** Adds a note for the settings of the lab's `daemons` and vtysh.conf that do not apply when VIOLIN starts FRR. */
export function noteIgnoredSettings({ name, files }: ForeignNode, notes: Notes): void {
  for (const { path, data, place } of files) {
    if (path !== frrDaemonsPath && path !== vtyshPath) continue
    const lines = latin1Text(data)
      .split('\n')
      .map((line) =>
        line
          .slice(0, 200)
          .replace(/(?:^|\s)[#!].*/s, '')
          .trim()
      )
    const applied = path === vtyshPath ? usualVtyshLine : appliedSetting
    const ignored = lines.filter((line) => line !== '' && !applied.test(line))
    if (ignored.length > 0)
      notes.add(
        place,
        'routing',
        `FRR of ${name} starts without these lines of ${path}: ${listFirst(ignored, maxNamed)}`
      )
  }
}

/**
 * Returns the words of a command, with `replace` for the `add` of an address that FRR sets too. In containerlab, `exec` runs
 * while FRR still starts, and succeeds. Here FRR can be first.
 */
export function withoutAddressRace(words: readonly string[], conf: ForeignFile | null): readonly string[] {
  const [, address, device] = /^ip (?:-[46] )?a\w* add (\S+) dev (\S+)$/.exec(words.join(' ')) ?? []
  if (conf === null || address === undefined) return words
  const isSet = [...addressLines([conf])].some(({ nic, text }) => nic === device && text === address)
  return isSet ? words.with(-4, 'replace') : words
}

/** Returns a configuration that only starts the daemons in a file `daemons`, for labs that are configured with vtysh. */
function emptyConfig(file: ForeignFile): ForeignFile {
  return configOfDaemons(enabledDaemons(new TextDecoder().decode(file.data)), file.place)
}

/** Returns a configuration that only starts zebra and these daemons. */
export function configOfDaemons(names: readonly string[], place: Place): ForeignFile {
  return {
    path: frrPath,
    mode: 0o644,
    data: new TextEncoder().encode(`! daemons: ${names.join(' ')}\n`),
    place
  }
}

/** Returns the first address of each vNIC and family. */
function addressesIn(
  files: readonly ForeignFile[],
  { nics }: ForeignNode
): Pick<FoundFrr, 'addresses' | 'ipv6'> {
  const addresses = new Map<string, Address>()
  const ipv6 = new Map<string, Address6>()
  for (const { nic, text } of addressLines(files)) {
    if (nic === 'lo' || !nics.some(({ name }) => name === nic)) continue
    const v4 = parseAddress(text)
    const v6 = parseAddress6(text)
    if (v4 !== null && !addresses.has(nic)) addresses.set(nic, v4)
    if (v6 !== null && !ipv6.has(nic)) ipv6.set(nic, v6)
  }
  return { addresses, ipv6 }
}

/** Returns the lines that set an IPv4 or IPv6 address of an interface. */
function* addressLines(
  files: readonly ForeignFile[]
): Generator<{ readonly nic: string; readonly text: string }> {
  for (const { data } of files) {
    let nic: string | null = null
    for (const line of new TextDecoder().decode(data).split(/\r?\n/)) {
      const head = /^int(?:erface)? (\S+)(?:\s|$)/.exec(line)?.[1]
      const text = /^\s*ip(?:v6)? address ([\da-fA-F.:]+\/\d+)(?:\s|$)/.exec(line)?.[1]
      if (head !== undefined) nic = head
      // These lines end the block of an interface, even if they are indented.
      else if (/^(exit|end|router|route-map|line|vrf)\b/.test(line.trim())) nic = null
      if (nic !== null && text !== undefined) yield { nic, text }
    }
  }
}

/** Returns whether a service is FRR. */
export function isFrr(service: string): boolean {
  return frrServices.includes(service)
}

/** Joins files as latin1, because comments may have any encoding. */
function joinFiles(parts: readonly Uint8Array[]): string {
  return `${parts.map((part) => Buffer.from(part).toString('latin1').trimEnd()).join('\n!\n')}\n`
}

/** Defaults of Quagga that differ in FRR: eBGP without a policy, and `network` without a route. */
const quaggaBgp = ['no bgp ebgp-requires-policy', 'no bgp network import-check']

/** A program for `sed -E` with the effect of the two functions below, for files that change in a machine. */
export const quaggaEdits: string = [
  String.raw`s/^\s*router bgp [0-9].*/${['&', ...quaggaBgp].join(String.raw`\n `)}/`,
  String.raw`s/^debug bgp( events| fsm)?\s*$/debug bgp neighbor-events/`,
  String.raw`s/^debug bgp filters\s*$/debug bgp updates/`
].join(';')

function withQuaggaDefaults(text: string): string {
  return text.replaceAll(/^\s*router bgp \d.*$/gm, (line) => [line, ...quaggaBgp].join('\n '))
}

/** Replaces Quagga's `debug bgp` topics by those under which FRR logs the same messages. */
function withFrrDebugging(text: string): string {
  return text
    .replaceAll(/^debug bgp(?: events| fsm)?[ \t]*$/gm, 'debug bgp neighbor-events')
    .replaceAll(/^debug bgp filters[ \t]*$/gm, 'debug bgp updates')
}
