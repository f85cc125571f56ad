/** Generates the watcher that restarts a program inside a machine: that of `command:`, of an image, or of `click:`. */
import { withVariables } from '#core/base/shell.ts'
import type { respawnOf } from '#core/spec/programs.ts'
import { readShellFile } from '../shell-file.ts'

/** The pause before a restart doubles from one second, and is reset by a run of this time. */
const stableSeconds = 10
export const pollMs = 100

/** A machine can have both. */
type WatcherName = 'program' | 'click'

export interface WatcherSettings {
  readonly name: WatcherName
  readonly respawn: ReturnType<typeof respawnOf>
  readonly maxPauseSeconds: number
  readonly maxRestarts?: number | undefined
  /** The number of a service's start, after whose end the program stays ended; absent: it is no service. */
  readonly start?: number | undefined
  /** The folder of busybox's commands; absent: those in PATH. */
  readonly tools?: string
  /** A pipe that also gets each report. */
  readonly reports?: string
}

/** `phase` is empty during the start, then perhaps `judged`, and at last `stopped`. `paused` and `killed` exist during a fault. */
export function watcherPath(
  name: WatcherName,
  file: 'pid' | 'state' | 'phase' | 'paused' | 'killed'
): string {
  return `/run/violin/${name}.${file}`
}

/** Returns the variables and functions of watcher.sh. */
export function watcherFunctions(settings: WatcherSettings): string {
  const { name } = settings
  return withVariables(readShellFile('watcher.sh', import.meta.url), {
    violin_tools: settings.tools ?? '',
    violin_respawn: settings.respawn,
    violin_max_restarts: settings.maxRestarts ?? '',
    violin_stable_seconds: stableSeconds,
    violin_max_pause_seconds: settings.maxPauseSeconds,
    violin_pid_file: watcherPath(name, 'pid'),
    violin_state_file: watcherPath(name, 'state'),
    violin_phase_file: watcherPath(name, 'phase'),
    violin_paused_file: watcherPath(name, 'paused'),
    violin_killed_file: watcherPath(name, 'killed'),
    violin_start: settings.start ?? '',
    violin_end_file: `/var/lib/violin/${name}.ended`,
    violin_reports: settings.reports ?? '',
    violin_poll_us: pollMs * 1_000
  })
}
