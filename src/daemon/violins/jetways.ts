/** Opens and closes jetways: changes the VIOLIN's record, and waits until its hosts have applied the change. */
import { withoutRetryNotice } from '#core/status/reasons.ts'
import { doctorRemedy, ViolinError } from '#core/base/errors.ts'
import { nearestNames } from '#core/base/suggest.ts'
import { findByName } from '#core/base/find-by-name.ts'
import type { HostId } from '#core/base/ids.ts'
import { withJetwayEnabled } from '#core/layout/nics.ts'
import { namedHosts } from '#core/run/reconcile.ts'
import type { ViolinView } from '#core/records/view.ts'
import type { Spec, SpecEntity } from '#core/spec/spec.ts'
import type { Progress } from '#api/results.ts'
import type { ViolinEditor } from './editor.ts'
import type { Peers } from '../peers/peers.ts'
import { failedChanges, hostsBehind } from '../status/applied-version.ts'
import { entityState, jetwayRemedy } from '../status/show.ts'
import type { HostStatus, Statuses } from '../status/statuses.ts'

export interface JetwaysParts {
  readonly changes: ViolinEditor
  readonly statuses: Statuses
  readonly peers: Peers
}

export class Jetways {
  readonly #parts: JetwaysParts

  constructor(parts: JetwaysParts) {
    this.#parts = parts
  }

  /**
   * Opens or closes a jetway and waits until that is done. If the jetway's host refuses to open it, closes it again in
   * the record. Throws ViolinError.
   */
  async *set(
    name: string,
    jetway: string,
    open: boolean,
    timeoutMs: number
  ): AsyncGenerator<Progress, void, void> {
    const { changes } = this.#parts
    const deadline = AbortSignal.timeout(timeoutMs)
    const violin = await changes.change(name, (spec) => withJetway(spec, name, jetway, open))
    yield { kind: 'step', text: `version ${violin.version} is stored` }
    yield* changes.distribute(violin)
    try {
      yield* await this.#waitUntil(violin, jetway, open, deadline)
    } catch (error: unknown) {
      if (!open || !(error instanceof ViolinError) || error.code === 'timeout') throw error
      const closed = await changes.change(name, (spec) => withJetway(spec, name, jetway, false))
      yield* changes.distribute(closed)
      throw error
    }
  }

  async #waitUntil(
    violin: ViolinView,
    jetway: string,
    open: boolean,
    deadline: AbortSignal
  ): Promise<Progress[]> {
    const { statuses, peers } = this.#parts
    const entity = jetwayOf(violin.spec as Spec, violin.name, jetway)
    const host = entity.hosts[0] as HostId
    const where = peers.nameOf(host)
    const hosts = namedHosts(violin.spec as Spec)
    let answers = false
    let outdatedHosts: readonly HostId[] = []
    for await (const latest of statuses.follow(hosts, violin.id, deadline)) {
      const status = latest.get(host) ?? null
      answers = status !== null
      outdatedHosts = hostsBehind(violin.version, hosts, latest)
      if (status === null || status.holds < violin.version) continue
      // Wait for all hosts, because each must change its routes to the jetway.
      const isAppliedEverywhere = outdatedHosts.length === 0
      const done = (state: string): Progress[] => [
        ...failedChanges(violin.version, latest),
        { kind: 'done', text: `${violin.name}/${jetway} is ${state} on ${where}` }
      ]
      if (!open && isAppliedEverywhere && isShut(status, jetway, violin.version)) return done('closed')
      const { state, reason } = entityState(violin, entity, latest)
      if (!open) continue
      if (state === 'running' && isAppliedEverywhere) return done('open')
      if (state === 'refused')
        throw new ViolinError(
          'refused',
          `${jetway} is refused on ${where}: ${reason}`,
          jetwayRemedy(violin, entity.jetway ?? { bridge: '' }, where)
        )
      if (state !== 'failed') continue
      // A command must end its line, so that users can copy it.
      const { detail, remedy } = findByName(status.entities, jetway)?.failure ?? {
        detail: withoutRetryNotice(reason),
        remedy: ''
      }
      throw new ViolinError(
        'boot-failed',
        `${jetway} did not open on ${where}: ${detail}`,
        remedy === '' || remedy === doctorRemedy ? 'see `violin doctor` there' : remedy
      )
    }
    throw new ViolinError(
      'timeout',
      answers
        ? `not done yet on ${[...new Set(outdatedHosts.map((candidate) => peers.nameOf(candidate)))].join(', ') || where}`
        : `${where} does not answer`,
      `the change continues in the background: violin show ${violin.name}`
    )
  }
}

/** Returns whether the jetway's host has applied the version that closes the jetway. */
function isShut(status: HostStatus, jetway: string, version: number): boolean {
  const jetwayStatus = status.entities.find(({ name }) => name === jetway)
  const isCurrent = status.runs === null || status.runs >= version
  return isCurrent && jetwayStatus?.state !== 'running'
}

function jetwayOf(spec: Spec, violin: string, name: string): SpecEntity {
  const entity = spec.entities.find((candidate) => candidate.name === name && candidate.jetway !== undefined)
  if (entity !== undefined) return entity
  const jetwayNames = spec.entities
    .filter(({ jetway }) => jetway !== undefined)
    .map((candidate) => candidate.name)
  throw new ViolinError(
    'unknown-entity',
    `${violin} has no jetway ${name}`,
    jetwayNames.length === 0
      ? 'add one under `jetways:` and run `violin up FILE`'
      : `it has ${nearestNames(name, jetwayNames)}`
  )
}

/** Returns the spec with a jetway opened or closed. Throws ViolinError if another bridge would form a loop with it. */
function withJetway(spec: Spec, violin: string, name: string, open: boolean): Spec {
  const entity = jetwayOf(spec, violin, name)
  const lan = entity.nics[0]?.lan
  const other = spec.entities.find(
    (candidate) =>
      candidate.name !== name &&
      candidate.jetway?.mode === 'bridge' &&
      candidate.jetway.enabled &&
      candidate.nics[0]?.lan === lan
  )
  if (open && entity.jetway?.mode === 'bridge' && other !== undefined)
    throw new ViolinError(
      'refused',
      `${lan} already has an open bridge, ${other.name}; a second one would create a loop`,
      `close that one first: violin jetway off ${violin}/${other.name}`
    )
  return withJetwayEnabled(spec, name, open)
}
