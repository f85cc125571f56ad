/**
 * Gives a slice parts of the host only while its machines need them.
 *
 * A daemon without root cannot add mounts to a running jail. So each jail gets them at its start, inside one folder for each
 * view. The daemon renames that folder to a place that the jail lacks, and later renames it back. The mounts are whole folders
 * of the host, so that they also have the packages that are installed or upgraded later.
 */
import { chmodSync, existsSync, mkdirSync, renameSync, statSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { hostUsrPaths, usrView } from '#slice/machines/netns/host-usr.ts'

export const views: readonly View[] = ['qemu', usrView]
type View = 'qemu' | typeof usrView

/** Takes a view from a jail that has started. `daemon` is the folder that the jail can read. */
export function hideView(daemon: string, view: View): void {
  if (existsSync(join(daemon, view))) renameSync(join(daemon, view), join(dirname(daemon), view))
}

/** Returns a view to the jail. Does nothing if the jail has the view. */
export function showView(daemon: string, view: View): void {
  const hidden = join(dirname(daemon), view)
  if (existsSync(hidden)) renameSync(hidden, join(daemon, view))
}

/** Creates the mount points for machines with `usr: host`. */
export function createUsrView(daemon: string): void {
  const view = join(daemon, usrView)
  mkdirSync(join(view, 'etc'), { recursive: true })
  for (const folder of [view, join(view, 'etc')]) chmodSync(folder, 0o755)
  for (const path of hostUsrPaths.filter(existsSync))
    if (statSync(path).isDirectory()) mkdirSync(join(view, path), { recursive: true })
    else writeFileSync(join(view, path), '')
}

/** Returns the arguments of bubblewrap. `daemon`: that folder in the jail. */
export function usrViewArguments(daemon: string): string[] {
  return hostUsrPaths.flatMap((path) => ['--ro-bind-try', path, join(daemon, usrView, path)])
}
