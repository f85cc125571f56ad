/** The model: what the commands of a run have promised so far, and what the current step may change. */
import { stringify } from 'yaml'
import type { Tree } from '../../support/tree-tool.ts'

export const violin = 'n'
/** The host that owns the VIOLIN. */
export const owner = 'h1'
/** The host that `share` makes a second owner. */
export const secondOwner = 'h2'
export const hostNames: readonly string[] = [owner, secondOwner, 'h3', 'h4']
export const jetway = 'out'
/** MTU of the vLAN on which machines get and lose a vNIC. */
export const secondMtu = 4_000
/** A file of every machine that the topology describes. */
export const notePath = '/etc/note'
/** All machines begin with the same text, which `save` must not confuse. */
export const firstNote = 'none\n'
/** A folder of `files:` that all machines have, and its files. Each contains its name. */
export const appPath = '/etc/app'
export const appFiles: readonly string[] = ['a', 'b', 'sub/c']
export const sharedPath = '/shared'

/** The entry of a machine in the topology file. */
export interface Entry {
  lan: string
  driver: 'netns' | 'uml'
  memory: string
  env: { COLOUR: string }
  files: { [notePath]: string } & Record<string, string>
  shared?: { [sharedPath]: '' }
  users?: true
  keep?: true
  /** A named volume for its database. Only with `keep:`. */
  volumes?: Record<string, string>
  snapshot?: string
  restart?: 'on-failure'
  link?: { delay: string; send: { rate: string; discipline: string } }
}

export interface Machine {
  readonly name: string
  readonly entry: Entry
  /** Its root file system with all acknowledged changes. */
  tree: Tree
  /** The acknowledged `rows` of its contents. */
  rows: Set<string>
  /** Its note in the record. `save` changes only the topology file. */
  appliedNote: string
  /** The tree has not changed since this time, in ms. */
  unchangedSince: number
  isStopped: boolean
  isLinkDown: boolean
  /** It has a vNIC on the second vLAN. */
  hasSecondNic: boolean
  allowed: Allowed
}

/** What the current step may do to a machine. */
export interface Allowed {
  restart: 'no' | 'may' | 'must'
  /** `go`: the user asked for a machine as its image has it. */
  files: 'stay' | 'may-go' | 'go'
  /** It can lose files, if the loss is announced. */
  loss: boolean
  /** It can lose the rows of this step. */
  rollsBack: boolean
  /** The topology replaces its note. */
  newNote: boolean
  /** It can be on other hosts than before. */
  moves: boolean
  /** The host that must run it afterwards. */
  host: string | null
}

export interface Host {
  readonly name: string
  isDraining: boolean
  isRevoked: boolean
  settings: { vms?: number; relay?: boolean }
}

export interface PrivateNetwork {
  readonly members: Map<string, { acceptsRoutes: boolean; usesExit: boolean }>
  /** What the access rules deny: `to` is a member, `site` or `internet`; null: there are no rules. */
  denied: { readonly from: string; readonly to: string } | null
}

export interface Model {
  /** Null: this run has none. */
  network: PrivateNetwork | null
  /** Null: this run has none. */
  jetway: 'on' | 'off' | null
  readonly machines: Machine[]
  readonly hosts: readonly Host[]
  mtu: number
  hasSecondOwner: boolean
}

export function newMachine(name: string, entry: Partial<Entry>): Machine {
  return {
    name,
    entry: {
      lan: 'lan1',
      driver: 'netns',
      memory: '96M',
      env: { COLOUR: 'none' },
      files: { [notePath]: firstNote },
      ...entry
    },
    tree: new Map(),
    rows: new Set(),
    appliedNote: firstNote,
    unchangedSince: Date.now(),
    isStopped: false,
    isLinkDown: false,
    hasSecondNic: false,
    allowed: { ...nothingAllowed(), files: 'go', moves: true }
  }
}

export function nothingAllowed(): Allowed {
  return {
    restart: 'no',
    files: 'stay',
    loss: false,
    rollsBack: false,
    newNote: false,
    moves: false,
    host: null
  }
}

/** Allows a machine to start again, on any host. */
export function allowMove({ allowed }: Machine): void {
  allowed.moves = true
  if (allowed.restart === 'no') allowed.restart = 'may'
}

/** Allows a machine to end without a chance to hand over its files. One with `keep:` waits for them, unless it has copies. */
export function allowEnd(machine: Machine): void {
  allowMove(machine)
  machine.allowed.loss ||= machine.entry.keep !== true || machine.entry.snapshot !== undefined
  machine.allowed.host = null
}

/** Returns what a new start by the user does to the files of a machine. */
export function filesAfterStart({ entry }: Machine): Allowed['files'] {
  return entry.keep === true ? 'stay' : 'go'
}

export function pathOf({ name }: Machine): string {
  return `${violin}/${name}`
}

export function members({ hosts }: Model): Host[] {
  return hosts.filter(({ isRevoked }) => !isRevoked)
}

/** Returns whether a host may decline machines. */
export function isRestricted({ isDraining, settings }: Host): boolean {
  return isDraining || settings.vms !== undefined
}

export function topologyOf({ machines, mtu, jetway: state }: Model): object {
  return {
    name: violin,
    defaults: { files: { [appPath]: 'app' } },
    lans: { lan1: { subnet: '10.0.1.0/24', mtu }, lan2: { subnet: '10.0.2.0/24', mtu: secondMtu } },
    hosts: Object.fromEntries(machines.map(({ name, entry }) => [name, entry])),
    ...(state === null ? {} : { jetways: { [jetway]: { lan: 'lan1', on: owner, mode: 'nat' } } })
  }
}

export function topologyText(model: Model): string {
  return stringify(topologyOf(model), { aliasDuplicateObjects: false })
}
