import { tmpdir } from 'node:os'
import { join } from 'node:path'

/** Folder of all labs on this machine; only root can write to it. */
export const labsFolder: string = join(tmpdir(), 'violin-labs')
