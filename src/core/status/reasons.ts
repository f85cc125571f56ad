/**
 * Reads the sentences by which hosts and slices report a state. Their messages and the signed records of runs have no
 * field for its kind, so these texts are part of the protocol and must not change. Only this file may match them.
 */
import { listFirst } from '../base/list-first.ts'

const maxNamedFolders = 3

/** Appended to the reason of a failure if the host will restart the entity. */
export const retryNotice = ' (it is started again soon)'
/** The reason of a machine that boots when a hold has ended. */
export const heldNotice = 'waits for the other hosts of a rollback'
/** The reason of an entity that boots for long. */
export const scriptNotice = 'its `run:` script has not ended'
/** The start of the reason of a booting machine whose scripts have ended. */
export const readyNotice = 'waits for its `ready:` check'
/** The reason of a booting machine whose programs wait for a pass of the mirror. */
export const mirrorNotice = "waits for the files of the lab's folder"
/** The start of the reason of a booting machine whose program cannot start. */
export const programNotice = 'its program '
export const bootQueueReason = 'waits for other machines to boot'
/** The starts of the reasons for which a machine waits on its new host. */
export const fetchingReason = 'fetches its files'
export const fetchFailedReason = 'cannot fetch'
export const silentSliceReason = 'its slice does not answer'
/** The start of the reason of a refused entity, whose state is `failed`. */
export const refusedMark = 'refused: '

/** Returns the start of the warning of a machine that restarted because a live change failed. */
export function failedChangeNotice(version: number): string {
  return `it restarted, because the live change to version ${version} failed`
}

export const crashNotice = 'its power is cut until `violin fault resume`'

/** Returns why an entity waits; null: for another reason, or not at all. */
export function waitKind(
  reason: string
): 'held' | 'script' | 'mirror' | 'boot-queue' | 'fetching' | 'fetch-failed' | null {
  if (reason === heldNotice) return 'held'
  if (reason === scriptNotice) return 'script'
  if (reason === mirrorNotice) return 'mirror'
  if (reason === bootQueueReason) return 'boot-queue'
  if (reason.startsWith(fetchingReason)) return 'fetching'
  return reason.startsWith(fetchFailedReason) ? 'fetch-failed' : null
}

/** Returns whether a booting machine only waits for the user's script, program or check. */
export function waitsForPrograms(reason: string): boolean {
  return reason === scriptNotice || reason.startsWith(readyNotice) || reason.startsWith(programNotice)
}

/** Separates a refusal from other failures of an entity. */
export function readFailure(reason: string): { state: 'refused' | 'failed'; reason: string } {
  return reason.startsWith(refusedMark)
    ? { state: 'refused', reason: reason.slice(refusedMark.length) }
    : { state: 'failed', reason }
}

export function withoutRetryNotice(reason: string): string {
  return reason.replace(retryNotice, '')
}

/** Returns whether a text with the reasons of several entities names a script that has not ended. */
export function namesRunningScript(reasons: string): boolean {
  return reasons.includes(scriptNotice)
}

/** Returns whether only a script, a check of the program or the start of the services has failed, so that the machine itself works. */
export function isScriptFailure(reason: string): boolean {
  return /^(?:start|run|command|ready) (?:ended with|did not end)/.test(reason)
}

/** Returns whose output explains the failure of a machine; null: the reason is complete. */
export function failedPart(reason: string): 'script' | 'program' | null {
  if (reason.startsWith('run ')) return 'script'
  return reason.startsWith('its init ended ') ? 'program' : null
}

export function hasFailedChange(warnings: readonly string[], version: number): boolean {
  return warnings.some((text) => text.startsWith(failedChangeNotice(version)))
}

/** Begins the part of a warning that names the shared folders whose files a machine lacks. */
export const sharedLossNotice = 'without the files written to'

const awaitedHostNotice = 'waits for the bound folders on'

/** Returns the reason of a machine whose former host was lost during a move. */
export function awaitedHostReason(host: string): string {
  return `${awaitedHostNotice} ${host}`
}

export function waitsForLostHost(reason: string): boolean {
  return reason.startsWith(awaitedHostNotice)
}

const unfilledNotice = "it started with the topology's files in"

/** Returns the warning of a machine whose new folders no mirror has filled. */
export function unfilledWarning(paths: readonly string[]): string {
  const remedy = 'run `violin restart` on the host that has that folder'
  return `${unfilledNotice} ${listFirst(paths, maxNamedFolders)}, because the lab's folder did not answer; ${remedy}`
}

export function hasUnfilledFolders(warnings: readonly string[]): boolean {
  return warnings.some((text) => text.startsWith(unfilledNotice))
}

/** Returns the setting whose limit the reason of a refusal names; null: it names none. */
export function exceededSetting(reason: string): 'vms' | 'ownerMemoryMiB' | 'memoryMiB' | null {
  if (reason.includes(' machines exceed the limit')) return 'vms'
  if (reason.includes(' MiB for one owner exceed the limit')) return 'ownerMemoryMiB'
  return reason.includes(' MiB for all owners exceed the limit') ? 'memoryMiB' : null
}

/** Returns whether the message of a `no-placement` error names a host with too little room. */
export function namesFullHost(message: string): boolean {
  return /MiB free|is full/.test(message)
}

/** Returns whether a reason ends with the progress of a download. */
export function hasSizeText(text: string): boolean {
  return /: \d+ of \d+ MiB$/.test(text)
}
