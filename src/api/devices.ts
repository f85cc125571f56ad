/** The part of the API for devices that join by WireGuard, and for their portals. */
import type { Progress } from './results.ts'

export interface DeviceOptions {
  /** Hosts through which it can enter. Absent: unchanged; for a new device, this host. */
  readonly portals?: readonly string[]
  /** A member that is an exit, `any`, or null for none. Absent: unchanged, initially none. */
  readonly exit?: string | null
}

/** The WireGuard settings of a device, apart from its private key. */
export interface DeviceSettings {
  readonly kind: 'device'
  readonly violin: string
  readonly name: string
  readonly publicKey: string
  /** With prefix lengths. */
  readonly addresses: readonly string[]
  /** The name server, then the search domain. */
  readonly dns: readonly string[]
  /** Null: the default of WireGuard fits. */
  readonly mtu: number | null
  readonly allowedIps: readonly string[]
  /** The device uses one of them at a time. */
  readonly portals: readonly {
    readonly name: string
    readonly publicKey: string
    readonly endpoint: string
  }[]
}

export interface DeviceRow {
  readonly name: string
  readonly lan: string
  readonly addresses: readonly string[]
  readonly publicKey: string
  /** The name of its exit, or `any`; null: it uses none. */
  readonly exit: string | null
  readonly portals: readonly {
    readonly name: string
    /** Why the device cannot enter there; null: it can. */
    readonly problem: string | null
    /** Whether the device has its port there. */
    readonly hasPort: boolean
    /** Time since the last handshake; null: there was none since the portal started. */
    readonly handshakeAgoMs: number | null
  }[]
}

interface NamedDevice {
  readonly violin: string
  readonly name: string
}

export interface DeviceService {
  /** Adds a device to a vLAN. Opens a portal on this host if the device is to use it. */
  addDevice(
    request: NamedDevice &
      DeviceOptions & {
        /** Its WireGuard key, in base64. */
        readonly publicKey: string
        /** Default: the only vLAN. */
        readonly lan?: string
        /** Default: the next free address. */
        readonly ip?: string
      }
  ): AsyncIterable<Progress | DeviceSettings>
  /** Changes the portals or the exit of a device, and reports its settings. */
  changeDevice(request: NamedDevice & DeviceOptions): AsyncIterable<Progress | DeviceSettings>
  /** Removes a device, and checks that its portals reject it. */
  removeDevice(request: NamedDevice): AsyncIterable<Progress>
  /** Lists the devices of a VIOLIN with the answers of their portals. */
  devices(request: { readonly violin: string }): Promise<readonly DeviceRow[]>
  /** Lets the devices that the owner assigns to this host enter a VIOLIN here. */
  openPortal(request: {
    readonly violin: string
    /** UDP port. Absent: unchanged, initially the first free one from 51820. */
    readonly port?: number
    /** Address or name, with an optional port, at which devices reach it. Absent: unchanged, initially this host's. */
    readonly announce?: string
  }): AsyncIterable<Progress>
  closePortal(request: { readonly violin: string }): AsyncIterable<Progress>
}

/** Matches a WireGuard key in base64. */
export const wireGuardKey: RegExp = /^[A-Za-z0-9+/]{42}[AEIMQUYcgkosw048]=$/
