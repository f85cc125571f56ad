/**
 * The root of a `netns` machine with `keep:`: an overlay of the usual root, whose upper layer is on the host's disk. So the
 * disk has only changed files, and these stay when the image changes.
 */
import { withVariables } from '#core/base/shell.ts'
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
