/** Reads the state of AppArmor. scripts/apparmor.sh enters the profile `violin` before Node starts. */
import { existsSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { quote } from '#core/base/shell.ts'
import { readOrEmpty } from '../files/read.ts'
import { violinCommand } from '../violin-command.ts'

/** Returns whether AppArmor restricts user namespaces, as on Ubuntu. */
export function restrictsUserNamespaces(): boolean {
  return (
    readOrEmpty('/proc/sys/kernel/apparmor_restrict_unprivileged_userns').trim() === '1' ||
    existsSync('/etc/apparmor.d/bwrap-userns-restrict')
  )
}

/** Returns the command that permits user namespaces to this user. */
export function allowCommand(): string {
  const path = join(dirname(violinCommand()), 'allow-userns')
  const uid = process.getuid?.() ?? 0
  return `${uid === 0 ? '' : 'sudo '}${/^[\w./-]+$/.test(path) ? path : quote(path)} ${uid}`
}

/** Returns the profile of a process, or `unconfined`; empty: AppArmor is off, or the process has ended. */
export function profileOf(pid: number): string {
  return readOrEmpty(`/proc/${pid}/attr/apparmor/current`)
    .trim()
    .replace(/ \(\w+\)$/, '')
}
