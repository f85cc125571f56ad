/** Runs the checks between the scripts of a machine's start, and the commands that end it, for all drivers. */
import { setTimeout as sleep } from 'node:timers/promises'
import { reasonOf } from '#core/base/errors.ts'
import { outputPipe } from '#core/run/machine-output.ts'
import { respawnOf } from '#core/spec/programs.ts'
import type { SpecEntity } from '#core/spec/spec.ts'
import { hasEnded, type ProgramReport, provenSeconds, stabilityOf } from '#core/status/program.ts'
import type { ImageProgram } from '#images/container/program.ts'
import { toolsOf } from '#images/layout.ts'
import { CheckLoop, type CheckLoopParts, imageCheckOf, retryMs } from './checks.ts'
import { judgedCommand } from './machines/program-script.ts'

export interface StartCheckParts extends Pick<CheckLoopParts, 'run'> {
  readonly spec: SpecEntity
  /** Returns the current state of the program; null: the machine has an init. */
  readonly readReport: () => ProgramReport | null
  readonly stopped: AbortSignal
}

/** Waits for the health check of the image. Returns a warning if its time passes, or if the program ends first. */
export function awaitImageHealth(
  { spec, run, readReport, stopped }: StartCheckParts,
  health: ImageProgram['health']
): Promise<string[]> {
  // The slice reports this end, and a health check cannot succeed.
  if (health === null || readReport()?.state === 'exited') return Promise.resolve([])
  const { promise, resolve } = Promise.withResolvers<string[]>()
  const loop = new CheckLoop(imageCheckOf(spec, health), {
    env: spec.env,
    run,
    onResult({ isPending }, output, isPassed) {
      const report = readReport()
      if (isPending && (report === null || !hasEnded(report))) return
      loop.stop()
      resolve(isPassed ? [] : [`the health check of its image fails${output === '' ? '' : `: ${output}`}`])
    }
  })
  stopped.addEventListener('abort', () => loop.stop())
  if (!stopped.aborted) loop.start()
  return promise
}

/** Waits until a program without `respawn:` stays up. Calls `onFailing` once if it keeps failing, and continues to wait. */
export async function awaitStability(
  { spec, run, readReport, stopped }: StartCheckParts,
  onFailing: () => void
): Promise<void> {
  if (respawnOf(spec.container) !== 'unless-ended') return
  const beganAt = performance.now()
  let isJudged = false
  while (!stopped.aborted) {
    const first = readReport()
    await sleep(provenSeconds * 1_000, undefined, { ref: false })
    const verdict = stabilityOf(first, readReport(), performance.now() - beganAt)
    if (verdict === 'waiting' || stopped.aborted) continue
    // If this fails, the program only keeps its short pauses between restarts.
    if (!isJudged) await run(judgedCommand(spec), stopped).catch(() => null)
    if (verdict === 'stable') return
    if (!isJudged) onFailing()
    isJudged = true
  }
  // The start of a stopped machine must not continue.
  await new Promise(() => undefined)
}

/** Runs the commands of `afterReady:` in their order, with their output in the log. Returns a warning for each failed one. */
export async function runAfterReady({
  spec,
  run,
  stopped
}: Omit<StartCheckParts, 'readReport'>): Promise<string[]> {
  const script = `exec /bin/sh -c "$0" >>${outputPipe('script')} 2>&1 </dev/null`
  const failureOf = async (line: string): Promise<string | null> => {
    while (!stopped.aborted) {
      const result = await run([`${toolsOf(spec)}/sh`, '-c', script, line], stopped)
      if (result !== null) return result.status === 0 ? null : `ended with status ${result.status}`
      await sleep(retryMs, undefined, { ref: false })
    }
    return null
  }
  const warnings: string[] = []
  for (const line of spec.container?.afterReady ?? []) {
    const failure = await failureOf(line).catch((error: unknown) => `did not run (${reasonOf(error)})`)
    if (failure !== null) warnings.push(`a command ${failure}: ${line.replaceAll('\n', ' ')}`)
  }
  return warnings
}
