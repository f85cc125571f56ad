/** The part of a dry run that concerns entities: which ones a host refuses, and which others it stops to make room. */
import type { HostId } from '#core/base/ids.ts'
import { listFirst } from '#core/base/list-first.ts'
import { hostsPerEntity, type SpecEntity } from '#core/spec/spec.ts'
import type { Answers, Questions } from './protocol.ts'

/** More than the reserve of a host with the default limits. */
const maxNamed = 32

/** An entity that all of its hosts would refuse, with the reason of the host that runs it or starts it first. */
export interface Refusal {
  readonly entity: SpecEntity
  readonly host: HostId
  readonly reason: string
}

export function entityQuestions(byHost: ReadonlyMap<HostId, readonly SpecEntity[]>): Questions {
  return new Map(
    Array.from(byHost, ([host, planned]) => {
      const entities = planned.map(({ name, driver, image, memoryMiB, jetway = null }) => {
        return { name, driver, image: image.name, memoryMiB, jetway }
      })
      return [host, { entities }]
    })
  )
}

/**
 * Offers each refused entity to its next host, as a failover would. Only a refusal causes a further request. A host that
 * does not answer counts as accepting. Returns the entities that each host gets in the end, with its last answer.
 */
export async function followRefusals(
  start: ReadonlyMap<HostId, readonly SpecEntity[]>,
  firstAnswers: Answers,
  ask: (questions: Questions, byHost: typeof start) => Promise<Answers>
): Promise<{ refusal: Refusal | null; byHost: typeof start; answers: Answers }> {
  /** For each entity the hosts that have not refused it, in the order in which they would start it. */
  const remaining = new Map(
    [...start].flatMap(([host, entities]) => entities.map((one) => [one, [...new Set([host, ...one.hosts])]]))
  )
  const first = new Map<SpecEntity, Refusal>()
  let byHost = start
  let answers = firstAnswers
  for (let round = 1; ; round++) {
    const refusals = refusalsIn(byHost, answers)
    for (const refusal of refusals) {
      const { entity } = refusal
      if (!first.has(entity)) first.set(entity, refusal)
      const others = remaining.get(entity)?.slice(1) ?? []
      if (others.length === 0) return { refusal: first.get(entity) as Refusal, byHost, answers }
      remaining.set(entity, others)
    }
    if (refusals.length === 0 || round === hostsPerEntity) return { refusal: null, byHost, answers }
    byHost = Map.groupBy(remaining.keys(), (entity) => remaining.get(entity)?.[0] as HostId)
    answers = await ask(entityQuestions(byHost), byHost)
  }
}

function refusalsIn(byHost: ReadonlyMap<HostId, readonly SpecEntity[]>, answers: Answers): Refusal[] {
  return [...byHost].flatMap(([host, entities]) => {
    const reasons = new Map(answers.get(host)?.entities?.refused.map(({ name, reason }) => [name, reason]))
    return entities.flatMap((entity) => {
      const reason = reasons.get(entity.name)
      return reason === undefined ? [] : [{ entity, host, reason }]
    })
  })
}

export function displacementWarnings(answers: Answers, nameOf: (host: HostId) => string): string[] {
  return [...answers].flatMap(([host, { entities }]) =>
    Array.from(
      Map.groupBy(entities?.displaced ?? [], ({ loss }) => loss),
      ([loss, group]) => {
        const names = group.map(({ name }) => name)
        const fate = loss === '' ? '' : `; ${names.length === 1 ? 'it' : 'each'} ${loss}`
        return `to make room, ${nameOf(host)} stops ${listFirst(names, maxNamed)}${fate}`
      }
    )
  )
}
