/** A node of a lab, prepared for the topology: valid names, its addresses and its files. */
import type { MachineDriver } from '#core/spec/drivers.ts'
import type { LinkSettings } from '#core/spec/link.ts'
import type { EntityKind } from '#core/spec/spec.ts'
import type { MissingImages } from './container.ts'
import type { ForeignFile, ForeignNode } from './foreign.ts'
import type { Address, Address6 } from './network/subnets.ts'
import type { Commands } from './startup/commands.ts'

export interface Node {
  readonly foreign: ForeignNode
  readonly name: string
  readonly kind: EntityKind
  /** Reference of its own container image; null: it runs an image of VIOLIN. */
  readonly image: string | null
  readonly nics: readonly {
    readonly foreign: string
    readonly name: string
    readonly network: string
    readonly link: LinkSettings
    readonly mac?: string
    readonly mtu?: number
  }[]
  readonly commands: Commands
  /** Addresses by the names of vNICs in the lab: from its commands, otherwise from FRR. */
  readonly addresses: ReadonlyMap<string, Address>
  readonly ipv6: ReadonlyMap<string, Address6>
  /** FRR configuration for the image of VIOLIN; null: none. */
  readonly frr: ForeignFile | null
  /** All other files. */
  readonly files: readonly ForeignFile[]
}

export interface NodeOptions {
  /** Driver of all entities; absent: the default. */
  readonly driver?: MachineDriver
  /** Container images that entities cannot run. Images of VIOLIN replace them. */
  readonly missingImages: MissingImages
  /** Whether bound folders follow the lab's folder. */
  readonly isLive?: boolean
}
