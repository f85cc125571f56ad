/**
 * The common form of imported labs: the readers of each format return it, and
 * {@link writeTopology} (output/write.ts) converts it to a topology file.
 */
import type { ContainerSettings, NicModel } from '#core/spec/words.ts'
import type { Bind } from '#core/files/lab-binds.ts'
import type { LinkSettings } from '#core/spec/link.ts'
import type { EntityFile, EntityKind, SharedFolder } from '#core/spec/spec.ts'
import { type NoteKind, noteKinds } from './note-kinds.ts'
import type { LabTool } from '#core/run/kernel-settings/table.ts'

/** A place in an imported file. */
export interface Place {
  readonly file: string
  /** Counts from 1; 0: the whole file. */
  readonly line: number
}

/** A part of the lab that was not imported completely. */
export interface Note extends Place {
  readonly text: string
}

/** The notes of one kind, or about one image. */
export interface NoteGroup {
  readonly kind: NoteKind
  readonly count: number
  readonly first: Note
}

/** Maximum number of notes: a hostile lab could cause one for each byte. */
const maxNotes = 1_000

export class Notes {
  readonly #notes: Note[] = []
  readonly #seen = new Set<string>()
  readonly #groups = new Map<string, NoteGroup>()
  #omitted = 0

  /** Adds a note, once for each place and text. */
  add({ file, line }: Place, kind: NoteKind, text: string): void {
    const id = `${file}:${line}:${text}`
    if (this.#seen.has(id)) return
    if (this.#notes.length < maxNotes) this.#seen.add(id)
    if (this.#notes.length < maxNotes) this.#notes.push({ file, line, text })
    else this.#omitted++
    // Each image has a line of its own, with the reason and the remedy.
    const key = kind === 'images' ? text : kind
    const group = this.#groups.get(key)
    this.#groups.set(key, {
      kind,
      count: (group?.count ?? 0) + 1,
      first: group?.first ?? { file, line, text }
    })
  }

  /** Returns one group for each image and each other kind of notes; what changes the behaviour of the lab is first. */
  get groups(): readonly NoteGroup[] {
    const order = (group: NoteGroup): number => noteKinds.indexOf(group.kind)
    return [...this.#groups.values()].toSorted((one, other) => order(one) - order(other))
  }

  get all(): readonly Note[] {
    const last: Note = { file: '', line: 0, text: `and ${this.#omitted} more` }
    return this.#omitted === 0 ? this.#notes : [...this.#notes, last]
  }
}

/** One line of the start-up script of a node. */
export interface ForeignCommand {
  readonly text: string
  readonly place: Place
  /** `setting`: it stands for a setting that the tool applies before all commands. `exec`: a line outside script files. */
  readonly role?: 'setting' | 'exec'
  /** The program and its arguments, if the tool runs it without a shell. */
  readonly words?: readonly string[]
  /** Makes it a health check, which repeats for at most this time. The later commands wait for it. */
  readonly checkSeconds?: number
  /** The address that it adds, if the tool and not the lab chooses it. */
  readonly chosenAddress?: string
}

/** A simple command, and the line on which it begins. */
export interface Call {
  readonly words: readonly string[]
  readonly source: ForeignCommand
}

export interface ForeignNic {
  /** Name in the lab, such as `eth0`. */
  readonly name: string
  /** Name of its network (collision domain, link or edge). */
  readonly network: string
  /** Impairments of its link; absent: none. */
  readonly link?: LinkSettings
  /** MAC address in the lab; absent: any. */
  readonly mac?: string
  /** MTU of its network; absent: the default. */
  readonly mtu?: number
  /** Its network is a cable, or sends every frame to every interface; absent: it is switched. */
  readonly wiring?: 'cable' | 'hub'
  readonly place: Place
}

export interface ForeignFile extends EntityFile {
  readonly place: Place
  /** The bound folder to which it belongs, and the number of its files. */
  readonly bind?: Bind & { readonly count: number }
}

/** A shared folder, whose `source` is its path in the lab. */
export interface ForeignFolder extends SharedFolder {
  readonly place: Place
  /** No other node has it; absent: others may. */
  readonly isOwn?: true
}

/** The container image of a node, and the settings that replace those of the image. */
export interface ForeignImage {
  /** As in `docker run`. */
  readonly reference: string
  readonly place: Place
  readonly settings: ContainerSettings
  /** The program of the image starts FRR; absent: the program is unknown. */
  readonly startsFrr?: true
}

export interface ForeignDisk {
  /** Name of the disk image on hosts. */
  readonly image: string
  /** Where users find the disk, as in `import the disk of IMAGE`. */
  readonly source: string
  readonly memoryMiB: number
  readonly cpus: number
  readonly nic: NicModel
  readonly controller: 'virtio' | 'ide'
  readonly isUefi: boolean
  /** Whether the tool configures the system with cloud-init. */
  readonly hasSeed: boolean
  /** The parts of the node that differ from those of its replacement. */
  readonly parts: Partial<Pick<ForeignNode, 'nics' | 'commands' | 'files' | 'env'>>
  /** Its settings that are not imported, as the ends of sentences that begin with the node's name. */
  readonly differences: readonly string[]
}

/** A port with the notation of `docker run --publish`: `[ADDRESS:]PORT:PORT[/PROTOCOL]`. */
export interface ForeignPort {
  readonly text: string
  readonly place: Place
}

/** A network that the lab also connects to the machine that runs it, or to a network of that machine. */
export interface OutsideLink {
  readonly network: string
  readonly place: Place
  /** `host`: the machine itself; otherwise the name of its interface. */
  readonly to: string
  /** Address of the machine on the network; absent: any. */
  readonly ip?: string
  /** Name of its end on the machine; absent: it has another end. */
  readonly hostInterface?: string
}

export interface ForeignNode {
  readonly name: string
  readonly place: Place
  /** Null: a router if it is on several networks. */
  readonly kind: EntityKind | null
  /** Null: the lab names none that entities could run. */
  readonly image: ForeignImage | null
  /** Absent: it is no virtual machine. */
  readonly disk?: ForeignDisk
  /** Names of the nodes that start first; absent: none. */
  readonly after?: readonly string[]
  /** Time before its start; absent: none. */
  readonly waitSeconds?: number
  /** The processors that it may use at most; absent: all. */
  readonly cpuLimit?: { readonly cpus: number; readonly place: Place }
  readonly nics: readonly ForeignNic[]
  /** Ports of the host that lead to this node, which then has a vNIC on {@link portNetwork}; absent: none. */
  readonly ports?: readonly ForeignPort[]
  /** Its vNIC on {@link portNetwork} also leads to the real network; absent: it does not. */
  readonly isBridged?: boolean
  readonly commands: readonly ForeignCommand[]
  /** Lines of the scripts that run before it stops; absent: none. */
  readonly shutdown?: readonly ForeignCommand[]
  /** Commands that its commands cause, such as those of `ifup`. They are read, but not run. */
  readonly implied?: readonly ForeignCommand[]
  /** Absent: the node has IPv6. */
  readonly disablesIpv6?: boolean
  readonly env: Readonly<Record<string, string>>
  readonly memoryMiB: number | null
  readonly files: readonly ForeignFile[]
  /** Folders that it writes together with other nodes; absent: none. They replace those of `files` that are in them. */
  readonly shared?: readonly ForeignFolder[]
  /** The folders of the lab that it mounts; absent: none. Their `files` show what it runs, and are not copied. */
  readonly mounts?: readonly Bind[]
  /** Its own settings and files, as written; absent: {@link ForeignLab.input} has them. */
  readonly input?: unknown
}

export interface CertificateRequest {
  /** Name of its folder and its files. */
  readonly name: string
  readonly commonName: string
  /** Its names and addresses. */
  readonly hosts: readonly string[]
  readonly keyBits: number
  readonly validSeconds: number
}

export interface ForeignCertificates {
  /** Their folder, relative to the lab. */
  readonly folder: string
  readonly place: Place
  /** A new authority, or the lab's own in PEM. */
  readonly authority: CertificateRequest | { readonly cert: Uint8Array; readonly key: Uint8Array }
  readonly nodes: readonly CertificateRequest[]
}

/** The nodes of a lab for Ansible. */
export interface ForeignInventory {
  /** Its folder, relative to the lab. */
  readonly folder: string
  readonly hosts: readonly {
    readonly node: string
    readonly name: string
    readonly groups: readonly string[]
    /** False: Ansible connects to its name. */
    readonly hasAddress: boolean
    readonly user: string | undefined
    readonly password: string | undefined
  }[]
}

export type { LabTool }

export interface ForeignLab {
  readonly name: string
  /** Description for the head of the file, such as `the Kathará lab shop`. */
  readonly title: string
  /** The tool whose rules apply; absent: a graph, which gets addresses and routes from VIOLIN. */
  readonly tool?: LabTool
  readonly nodes: readonly ForeignNode[]
  /** The parts of the lab, as written, that can change any node (core/layout/inherited.ts); absent: none. */
  readonly input?: unknown
  /** Absent: none. */
  readonly outside?: readonly OutsideLink[]
  /** Absent: none. */
  readonly certificates?: ForeignCertificates
  /** Absent: none. */
  readonly inventory?: ForeignInventory
  /** The address that the tool gives its host on {@link portNetwork}; absent: none. */
  readonly hostAddress?: string
}

/** A folder with limited size, without links to the outside. */
export interface Folder {
  /** Paths of all files below it, relative, sorted. */
  readonly files: readonly string[]
  /** Paths of the folders below it; absent: they are not known. */
  readonly folders?: readonly string[]
  /** Paths missing in {@link files}, with the reason. */
  readonly skipped: readonly { readonly path: string; readonly why: string }[]
  /** Returns whether a file is listed only as a part of a mounted folder. Absent: none is. */
  readonly isSample?: (path: string) => boolean
  /** Rejects files that are too large together, without reading them. Throws ViolinError. Absent: they are in memory. */
  readonly checkSizes?: (paths: readonly string[]) => void
  /** Throws Error if a file cannot be read. */
  readonly read: (path: string) => { readonly data: Uint8Array; readonly mode: number }
}
