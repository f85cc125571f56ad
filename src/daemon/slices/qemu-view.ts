/** The view (views.ts) with the host's QEMU, its firmware and the device of KVM, for a slice with a `qemu` machine. */
import { chmodSync, mkdirSync, realpathSync, writeFileSync } from 'node:fs'
import { basename, join } from 'node:path'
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
