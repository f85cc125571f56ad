/** Requests and results about volumes. They concern all volumes on this host, and those of its VIOLINs on other hosts. */
import type { Progress } from './results.ts'

export interface VolumeRow {
  /** The name of its VIOLIN, which may be deleted. */
  readonly violin: string
  readonly name: string
  readonly host: string
  readonly bytes: number
  /** The machines that mount it. */
  readonly machines: readonly string[]
}

export interface VolumeList {
  readonly volumes: readonly VolumeRow[]
  /** The hosts that did not answer. */
  readonly unreachable: readonly string[]
}

export interface VolumeService {
  /** Lists the volumes of a VIOLIN's name, or all. */
  volumes(request: { readonly violin?: string }): Promise<VolumeList>
  /** Moves a volume that no machine mounts to the trash. Without `name`, moves all such volumes of the VIOLIN. */
  removeVolumes(request: { readonly violin: string; readonly name?: string }): AsyncIterable<Progress>
  /** Returns for each folder why this host cannot mount it in a machine; null: it can. Refuses the host's own folder. */
  checkBinds(request: { readonly folders: readonly string[] }): Promise<{
    readonly problems: readonly (string | null)[]
    /** A temporary host gives its machines only copies. */
    readonly isTemporary?: true
  }>
}
