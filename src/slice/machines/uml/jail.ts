/**
 * Runs one User-Mode Linux process in a jail. UML is no security boundary: a program in a guest may take over the process
 * of its kernel. The jail contains only linux.uml, the C library, the initrd, the image and the sockets of its
 * devices, all read-only, and a size-limited tmpfs for the guest's memory. A machine with `keep:` or binds can also write its disk,
 * and each machine its volumes and shared folders.
 */
import type { Readable } from 'node:stream'
import { jailedKernelCommand } from '#images/kernel-command.ts'
import { programPath } from '#process/programs.ts'
import { spawnInGroups } from '#process/spawn.ts'
import { childrenOf } from '#process/children.ts'
import { processorGroups } from '../control-groups.ts'
import { bootOf, type KernelOptions, type KernelProcess, mountsRoot } from './kernel.ts'
import { commandKernel } from './mconsole.ts'
import { machineNiceness, untilEnded, watchConsole } from '../virtual/process.ts'

const socketsInside = '/s'
const initrdInside = '/initrd'
const diskInside = '/kept/disk'

/** Starts a machine. It dies with the calling thread, which must be the main one. */
export function startJail(options: KernelOptions): KernelProcess {
  const boot = bootOf(options, { initrd: initrdInside, sockets: socketsInside })
  const argv = ['-n', String(machineNiceness), ...jailedKernelCommand(boot, mountsOf(options))]
  const child = spawnInGroups(processorGroups(), programPath('nice'), argv, {
    stdio: ['ignore', 'pipe', 'pipe'],
    cwd: '/'
  })
  const lastLines = watchConsole([child.stdout, child.stderr] as Readable[], options.onMemoryKill)
  return {
    pid: child.pid,
    ended: untilEnded(child),
    lastLines,
    // bubblewrap is also the first process inside the jail.
    kernel: () => (child.pid === undefined ? [] : childrenOf(child.pid).flatMap(childrenOf)),
    command: (text) => child.pid !== undefined && commandKernel(child.pid, text),
    // When bubblewrap is killed, the first process of the PID namespace dies too, and with it all other processes of
    // the jail.
    kill: () => void child.kill('SIGKILL')
  }
}

function mountsOf(options: KernelOptions): string[] {
  const { kernel, initrd, image, sockets, volumes = [], folders = [] } = options
  const disk = options.disk ?? options.bindStore
  const bind = (source: string, target: string): string[] => ['--ro-bind', source, target]
  return [
    [...bind(initrd, initrdInside), ...bind(sockets, socketsInside)],
    // The image with its metadata, and the kernel's modules. The guest's script src/guest/root mounts them by hostfs.
    image === null ? [] : [...bind(image.stored, '/image'), ...bind(image.metadata, '/metadata')],
    mountsRoot(options) || disk !== undefined ? bind(kernel.modules, '/modules') : [],
    disk === undefined ? [] : ['--bind', disk, diskInside],
    volumes.flatMap((volume, number) => ['--bind', volume, `/volumes/${number}`]),
    folders.flatMap((one) => [one.isWritable ? '--bind' : '--ro-bind', one.source, one.target])
  ].flat()
}
