/** Requests and results about the trash. They concern all items of this host, and those of its VIOLINs on other hosts. */
import type { Progress } from './results.ts'

export interface TrashRow {
  readonly id: string
  readonly host: string
  readonly violin: string
  readonly kind: 'kept' | 'changes' | 'volume' | 'shared' | 'checkpoint' | 'edits' | 'class'
  /** The machine, the volume, the path of the shared folder, the checkpoint, or the class. */
  readonly name: string
  readonly bytes: number
  /** ISO 8601. */
  readonly at: string
  readonly expiresAt: string
}

export interface TrashList {
  /** Oldest first. */
  readonly items: readonly TrashRow[]
  /** The hosts that did not answer. */
  readonly unreachable: readonly string[]
}

export interface TrashService {
  /** Lists the trash. `which`: the id of an item, or the name of a VIOLIN. */
  trash(request: { readonly which?: string }): Promise<TrashList>
  /** Warns of the files of a VIOLIN that the trash could not keep now. Without `only`, the VIOLIN would give up all. */
  forecastTrash(request: {
    readonly violin: string
    readonly only?: { readonly kind: 'kept' | 'checkpoint'; readonly name?: string }
  }): Promise<{ readonly warnings: readonly string[] }>
  /** Deletes the items that `trash` lists, and returns them. */
  emptyTrash(request: { readonly which?: string }): Promise<TrashList>
  /** Gives kept files or a volume to their machines, which restart, a checkpoint to a VIOLIN, or results to the class `violin`. The default is the former name. */
  restoreTrash(request: {
    readonly id: string
    readonly violin?: string
    readonly name?: string
    readonly timeoutMs: number
  }): AsyncIterable<Progress>
  /** Returns a shared folder, changed files or replaced edits as a tar archive, in pieces of base64. A guest controls its content. */
  readTrash(request: { readonly id: string }): AsyncIterable<{ readonly data: string }>
}
