/**
 * Gives a slice the host's QEMU, its firmware and the device of KVM when it gets its first `qemu` machine.
 *
 * A daemon without root cannot add mounts to a running jail. So each jail gets them at its start, inside one folder. The
 * daemon renames that folder to a place that the jail lacks, and later renames it back. The mounts are whole folders of
 * the host, so that they also have the packages that are installed or upgraded later.
 */
import { chmodSync, existsSync, mkdirSync, realpathSync, renameSync, writeFileSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { findProgram } from '#process/programs.ts'
import { firmwareFolders, kvmDevice, qemuProgram } from '#process/qemu.ts'

const viewName = 'qemu'
const programFolder = '/usr/bin'
const dataFolder = '/usr/share'

/** Creates the mount points in `daemon`, the folder that the jail can read. */
export function createQemuView(daemon: string): void {
  const view = join(daemon, viewName)
  for (const name of ['bin', 'share']) mkdirSync(join(view, name), { recursive: true })
  writeFileSync(join(view, 'kvm'), '')
  chmodSync(view, 0o755)
}

/** Returns the arguments of bubblewrap. `daemon`: that folder in the jail; `device`: that of KVM, null for none. */
export function qemuViewArguments(daemon: string, device: string | null): string[] {
  const at = (...names: readonly string[]): string => join(daemon, viewName, ...names)
  const program = (name: typeof qemuProgram | 'qemu-img'): string[] => {
    const target = join(programFolder, name)
    const path = realpathSync(findProgram(name) ?? programFolder)
    const isPackaged = path === programFolder || path === target
    return isPackaged ? ['--symlink', at('bin', name), target] : ['--ro-bind', path, target]
  }
  return [
    ['--ro-bind', programFolder, at('bin'), '--ro-bind-try', dataFolder, at('share')],
    [...program(qemuProgram), ...program('qemu-img')],
    firmwareFolders.flatMap((path) => ['--symlink', at('share', basename(path)), path]),
    device === null ? [] : ['--dev-bind', device, at('kvm'), '--symlink', at('kvm'), kvmDevice]
  ].flat()
}

/** Takes the mounts from a jail that has started. */
export function hideQemuView(daemon: string): void {
  renameSync(join(daemon, viewName), join(dirname(daemon), viewName))
}

/** Returns the mounts to the jail. Does nothing if it has them, or if an older release has started it. */
export function showQemuView(daemon: string): void {
  const hidden = join(dirname(daemon), viewName)
  if (existsSync(hidden)) renameSync(hidden, join(daemon, viewName))
}
