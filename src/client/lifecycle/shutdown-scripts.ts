/** Runs the shutdown scripts of a lab's machines. As in Kathará, the status of a script is ignored. */
import type { Service } from '#api/contract.ts'
import { reasonOf } from '#core/base/errors.ts'
import { shutdownPath } from '#core/files/lab-paths.ts'
import { namesProgram } from '#core/spec/programs.ts'
import type { TopologyEntity } from '#core/spec/spec.ts'
import { inParallel } from '#core/async/in-parallel.ts'
import { runSession } from '../streams/session.ts'
import { stopGroups } from '#core/status/service-life.ts'
import { stopGraceMs } from '#core/spec/service-words.ts'

/** Time for the shutdown scripts of one machine. */
const maxShutdownMs = 60_000
const parallelShutdowns = 8
/** The script of slice/machines/program-script.ts, in a virtual machine and in `netns`. */
const stopProgram =
  'for script in /violin/program /run/violin/program; do [ ! -f $script ] || sh $script stop; done'

export async function runShutdownScripts(
  service: Service,
  violin: string,
  entities: readonly TopologyEntity[],
  notify: (text: string) => void
): Promise<void> {
  const scripted = new Set(
    entities.flatMap(({ name, files }) => (files.some(({ path }) => path === shutdownPath) ? name : []))
  )
  if (scripted.size === 0) return
  const show = await service.show({ name: violin })
  const running = show.entities.filter(({ name, state }) => state === 'running' && scripted.has(name))
  await inParallel(running, parallelShutdowns, async ({ name }) => {
    const signal = AbortSignal.timeout(maxShutdownMs)
    const request = { violin, entity: name, argv: ['sh', shutdownPath] }
    const problem = await runSession(service, request, { input: null, signal }).then(() => null, reasonOf)
    const why = signal.aborted ? `it still ran after ${maxShutdownMs / 1_000} s` : problem
    if (why !== null) notify(`the shutdown script of ${name} did not finish: ${why}`)
  })
}

/**
 * Stops the watched programs of `names` with their signals, because a frozen machine ends without that step. A service that
 * depends on another one of `stopping` ends before that one.
 */
export async function stopPrograms(
  service: Service,
  violin: string,
  stopping: readonly TopologyEntity[],
  names: readonly string[] = stopping.map(({ name }) => name)
): Promise<void> {
  const groups = stopGroups(
    stopping.filter(({ image, container }) => image !== 'tiny' || namesProgram(container))
  )
  for (const group of groups) {
    // The slices stop the last ones.
    const early = group === groups.at(-1) ? group.filter(({ name }) => names.includes(name)) : group
    await inParallel(early, parallelShutdowns, async (machine) => {
      const signal = AbortSignal.timeout(stopGraceMs(machine) + maxShutdownMs)
      const request = { violin, entity: machine.name, argv: ['sh', '-c', stopProgram] }
      // A machine that is not running has no program.
      await runSession(service, request, { input: null, signal }).catch(() => undefined)
    })
  }
}
