/**
 * Stops the programs of a machine and saves them with criu. Only a process of the host can do that: the kernel lets no
 * process in a jail read programs that have a filter of system calls. So that criu can reach only the processes of one
 * slice, it runs in the slice's PID namespace, as the slice's user and with few capabilities. It keeps the files of the
 * host, because in those of the machine it would execute the machine's programs.
 */
import { existsSync } from 'node:fs'
import { chown, readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { ViolinError } from '#core/base/errors.ts'
import { whenEnded } from '#process/children.ts'
import { busyboxPath } from '#process/guest-system.ts'
import { findProgram, installRemedy, programPath } from '#process/programs.ts'
import { run, spawn } from '#process/spawn.ts'
import { frozenMs } from '#slice/machines/netns/memory.ts'
import { networkFolders } from '#syscalls/jails/enter.ts'

/** The slice's user has all capabilities in the namespaces of its machines, but needs these on the host. */
const capabilities = '+dac_read_search,+setgid,+sys_admin,+sys_chroot,+sys_ptrace'
const pollMs = 10
const checkTimeoutMs = 5_000

/** Names in the folder of the images by which the daemon and the hook of criu communicate. */
const signs = {
  hook: 'hook',
  saved: 'saved',
  end: 'end',
  resume: 'resume',
  prolong: 'prolong',
  log: 'log'
} as const
/**
 * Criu runs this when all is saved. Then it ends the programs if the status is 0, and otherwise lets them continue. This
 * also happens if the daemon dies.
 */
const hook = `#!/bin/sh
[ "$CRTOOLS_SCRIPT_ACTION" = post-dump ] || exit 0
cd "\${0%/*}" && : > ${signs.saved}
for turn in $(seq ${frozenMs / 50}); do
  [ -e ${signs.end} ] && exit 0
  [ -e ${signs.resume} ] && exit 1
  sleep 0.05
done
[ -e ${signs.prolong} ] && rm ${signs.prolong} && exec "$0"
exit 1
`

/** Returns why criu cannot save and continue the programs of machines on this host; null: it can. */
export async function criuProblem(): Promise<string | null> {
  if (process.getuid?.() !== 0) return 'only a daemon that runs as root can use criu'
  const criu = findProgram('criu')
  if (criu === null) return `criu is not installed (${installRemedy('criu')})`
  try {
    await run(criu, ['check', '--unprivileged'], { timeoutMs: checkTimeoutMs })
    return null
  } catch {
    return 'criu does not work here (`criu check --unprivileged`); Debian 13 has a recent one'
  }
}

export interface MachineProcess {
  /** The slice's first process, as this host numbers it, and the slice's user. */
  readonly slice: number
  readonly user: number
  /** The machine's first process, as the slice numbers it. */
  readonly first: number
}

export interface FrozenMachine {
  /** Delays the time at which the programs continue by themselves. */
  prolong(): Promise<void>
  /** Ends the programs, or lets them continue. */
  release(end: boolean): Promise<void>
}

/** The mounts of /sys are parts of file systems whose roots criu cannot find. The new host has its own. */
const sysfsMounts = ['', ...networkFolders.map((folder) => `/${folder}`)]
  .map((path, at) => `--external 'mnt[/sys${path}]:sys${at}'`)
  .join(' ')

/**
 * Script with three arguments: the machine's first process, the slice's user, and the folder for the images. Busybox has
 * tools with the same names, but fewer options. With securityfs, criu would save the AppArmor profile of each program, and
 * then refuse to restore it in a jail. The programs inherit the profile of their new jail.
 */
const saveScript = (): string => `umount -l /sys/kernel/security
mount -t proc proc /proc && exec ${programPath('nsenter')} --target "$1" --net --ipc --uts --cgroup -- \\
  ${programPath('setpriv')} --reuid "$2" --regid "$2" --clear-groups --no-new-privs \\
  --inh-caps ${capabilities} --ambient-caps ${capabilities} -- \\
  ${programPath('criu')} dump --tree "$1" --images-dir "$3" --log-file ${signs.log} -v1 --action-script "$3/${signs.hook}" \\
  --unprivileged --cpu-cap=ins --tcp-established --network-lock nftables \\
  --external 'mnt[]:sm' --external 'mnt[/]:root' --external 'mnt[/run]:run' \\
  --external 'mnt[/dev/net/tun]:tun' ${sysfsMounts}`

/**
 * Saves the programs of a machine into a folder, which then belongs to the slice's user. Throws ViolinError; then the
 * programs continue.
 */
export async function freezeMachine(
  { slice, user, first }: MachineProcess,
  folder: string
): Promise<FrozenMachine> {
  await writeFile(join(folder, signs.hook), hook, { mode: 0o755 })
  await chown(folder, user, user)
  const shell = [busyboxPath, 'sh', '-c', saveScript(), 'sh', String(first), String(user), folder]
  const unshare = [programPath('unshare'), '--mount', '--propagation', 'private', '--', ...shell]
  const child = spawn(programPath('nsenter'), [`--pid=/proc/${slice}/ns/pid`, '--', ...unshare], {
    stdio: 'ignore',
    cwd: '/'
  })
  const ended = whenEnded(child).then(() => true)
  while (!existsSync(join(folder, signs.saved)))
    if (await Promise.race([ended, pause(pollMs, false)])) throw await failure(folder)
  return {
    prolong: () => writeFile(join(folder, signs.prolong), ''),
    async release(end) {
      await writeFile(join(folder, end ? signs.end : signs.resume), '')
      await ended
    }
  }
}

/** Returns the first error that criu logged, except for those that it logs in any case. */
async function failure(folder: string): Promise<ViolinError> {
  const log = await readFile(join(folder, signs.log), 'utf8').catch(() => '')
  const errors = Array.from(log.matchAll(/Error \([^)]*\): (.*)/g), ([, reason]) => reason as string)
  const reason = errors.find((one) => !/^rlimit|FAILED/.test(one)) ?? 'criu ended'
  return new ViolinError('refused', `its memory cannot be saved: ${reason}`, 'its programs start again')
}
