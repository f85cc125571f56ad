/** Generates the scripts that set the time of day in a machine with its own kernel. Its timers use a clock that never jumps. */
import { settledPath, steppedPath } from '#core/routing/config-paths.ts'
import type { SpecEntity } from '#core/spec/spec.ts'
import { toolsOf } from '#images/layout.ts'

/** Returns a script that prints a line when it is ready, and then sets the clock to the seconds in its input. */
export function stepClockScript(entity: SpecEntity): string {
  return [
    `PATH=${toolsOf(entity)}:$PATH`,
    `[ -e ${steppedPath} ] || touch ${steppedPath} 2>/dev/null`,
    'echo',
    'read -r seconds && date -u -s "@$seconds" >/dev/null || exit',
    // Later changes would look older than the mark.
    `{ [ "$(stat -c %Z ${settledPath})" -lt "$seconds" ] || rm -f ${settledPath}; } 2>/dev/null`,
    `{ [ "$(stat -c %Y ${steppedPath})" -lt "$seconds" ] || touch -d "@$((seconds - 1))" ${steppedPath} || :; } 2>/dev/null`
  ].join('; ')
}

/** Returns a script that advances a clock that has stood still. A stepped clock also goes back, as after a rollback. */
export function catchUpScript(nowMs: number): string {
  const seconds = Math.round(nowMs / 1_000)
  return `[ ! -e ${steppedPath} ] && [ "$(date +%s)" -ge ${seconds} ] || date -s @${seconds} >/dev/null\n`
}
