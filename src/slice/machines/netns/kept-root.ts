/**
 * The root of a `netns` machine with `keep:`: an overlay of the usual root, whose upper layer is on the host's disk. So the
 * disk has only changed files, and these stay when the image changes.
 */
import { existsSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { withVariables } from '#core/base/shell.ts'
import { syncFileSystem } from '#process/durable.ts'
import { readShellFile } from '#process/shell-file.ts'

/** Mount point of the machine's folder while the overlay is mounted. */
export const keptMount = '/run/kept'

/** The kernel's own folder in the machine's folder. It has the mode 000, and no guest reaches it. */
export const overlayWork = 'work/work'

/**
 * Returns the script that changes to this root. It runs inside the jail, because bubblewrap would follow the guest's links
 * while it still sees the files of the slice.
 */
export function keptRootScript(tools: string): string {
  return withVariables(readShellFile('kept-root.sh', import.meta.url), { tools, kept_mount: keptMount })
}

/** Returns whether the files in a machine's folder have begun with the copy that has this id. */
export function hasSeed(folder: string, id: string): boolean {
  return existsSync(join(folder, `seed-${id}`))
}

/** Notes that the folder has all files of a copy. Resolves when both are on the disk. */
export async function noteSeed(folder: string, id: string): Promise<void> {
  await syncFileSystem(folder)
  writeFileSync(join(folder, `seed-${id}`), '', { flag: 'wx' })
  await syncFileSystem(folder)
}
