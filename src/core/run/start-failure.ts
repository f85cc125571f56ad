/** Finds the cause and the remedy when a slice or a machine does not start. Pure. */
import type { Diagnosis } from '../base/diagnosis.ts'
import { containerRemedy, realKernelRemedy } from '../base/host-remedies.ts'

/** Longest cause that is shown, characters. */
const maxCauseLength = 400
/** Lines that are shown of a log without an error of JavaScript. */
const causeLines = 2

/** Returns in one line why a slice ended, from its log. Stack traces follow the cause, and can be long. */
export function causeInLog(log: string): string {
  const lines = log
    .split('\n')
    .map((line) => line.trim())
    .filter((line) => /\w/.test(line) && !line.startsWith('{"at":'))
  const error = lines.find((line) => /^\w*Error\b/.test(line))
  return (error ?? lines.slice(0, causeLines).join('; ')).slice(0, maxCauseLength)
}

/** Settings of the kernel that forbid the user namespaces of jails. */
export interface NamespacePolicy {
  /** AppArmor restricts them, as on Ubuntu. */
  readonly hasAppArmorRule: boolean
  /** `user.max_user_namespaces` is 0. */
  readonly hasZeroLimit: boolean
  /** `kernel.unprivileged_userns_clone` of Debian's and Arch's kernels is 0. */
  readonly needsPrivilege: boolean
}

/** Returns the remedy for an error of bubblewrap; null: the message has another cause. */
export function jailRemedy(message: string, policy: NamespacePolicy, allowCommand: string): string | null {
  if (message.includes('bwrap: Unknown option')) return 'install bubblewrap 0.7 or later'
  if (message.includes("bwrap: Can't read /proc/sys/kernel/overflow")) return realKernelRemedy
  const isRefused = /bwrap: .*(?:namespace|[ug]id map|not permitted|Permission denied)/.test(message)
  // Under the profile for bubblewrap the jail starts, but its programs have no capabilities.
  if (!isRefused && !(policy.hasAppArmorRule && message.includes('mount: permission denied'))) return null
  if (message.includes('bwrap: execvp')) return 'choose a folder that is not mounted with noexec (--dir)'
  if (policy.hasZeroLimit) return 'sysctl -w user.max_user_namespaces=65536'
  if (policy.hasAppArmorRule) return allowCommand
  if (policy.needsPrivilege) return 'sysctl -w kernel.unprivileged_userns_clone=1'
  return containerRemedy
}

/** Returns what the host lacks, from the last lines of a User-Mode Linux that has not booted; null: they name no such cause. */
export function findHostFault(lastLines: string): Diagnosis | null {
  if (lastLines.includes('ptrace: Function not implemented'))
    return { detail: 'its host lacks ptrace, which User-Mode Linux needs', remedy: realKernelRemedy }
  if (/ptrace: (?:Operation not permitted|Permission denied)/.test(lastLines))
    return {
      detail: 'its host forbids ptrace, which User-Mode Linux needs',
      remedy: 'permit ptrace (docs/install.md#ptrace), or use `driver: netns` as root'
    }
  if (lastLines.includes('setarch: failed to set personality'))
    return {
      detail: 'its host cannot turn off address randomisation, which User-Mode Linux needs',
      remedy: realKernelRemedy
    }
  return null
}
