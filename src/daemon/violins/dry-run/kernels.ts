/** The parts of a dry run that concern kernels: missing features, and settings that `netns` machines do not get. */
import { sentenceOf } from '#core/base/diagnosis.ts'
import type { HostId } from '#core/base/ids.ts'
import { listFirst } from '#core/base/list-first.ts'
import { kernelNeedsOf, kernelWarnings, type PlacedNeeds } from '#core/run/kernel-needs.ts'
import { describeRefusals } from '#core/run/kernel-settings/refusals.ts'
import { isNamespace } from '#core/spec/drivers.ts'
import type { SpecEntity } from '#core/spec/spec.ts'
import { readLabScripts } from '../lab-scripts.ts'
import type { Answers } from './protocol.ts'

/** Number of hosts that one warning names. */
const maxNames = 3

export interface KernelUser extends Pick<PlacedNeeds, 'entity' | 'needs'> {
  readonly id: HostId
}

/** Returns the machines and the scripts of a lab that use features which a kernel may lack. */
export async function findKernelUsers(
  entities: readonly SpecEntity[],
  hostOf: (entity: SpecEntity) => HostId,
  labFolder: string | undefined
): Promise<KernelUser[]> {
  const own = entities.map((entity) => ({ entity, id: hostOf(entity), needs: kernelNeedsOf(entity) }))
  const files = labFolder === undefined ? [] : await readLabScripts(labFolder)
  const ofScripts = new Map(
    [...kernelNeedsOf({ run: '', files })].filter(([name]) => !own.some(({ needs }) => needs.has(name)))
  )
  // A script can enter any machine, so one `netns` machine stands for all of its host.
  const entered = new Map(
    own.flatMap(({ entity, id }) => (isNamespace(entity) ? [[id, entity] as const] : []))
  )
  const scripts = Array.from(entered, ([id, entity]) => ({
    id,
    entity: { ...entity, name: 'a script of the lab' },
    needs: ofScripts
  }))
  return [...own, ...scripts].filter(({ needs }) => needs.size > 0)
}

export function gapWarnings(
  users: readonly KernelUser[],
  answers: Answers,
  nameOf: (host: HostId) => string
): string[] {
  const placed = Array.from(
    Map.groupBy(users, ({ id }) => id),
    ([id, machines]) => {
      const gaps = answers.get(id)?.kernelGaps
      return gaps === undefined ? [] : machines.map((machine) => ({ ...machine, host: nameOf(id), gaps }))
    }
  )
  return kernelWarnings(placed.flat())
}

export function settingWarnings(answers: Answers, nameOf: (host: HostId) => string): string[] {
  const refusals = [...answers].flatMap(([id, { kernelSettings = {} }]) =>
    describeRefusals(kernelSettings).map((refusal) => ({ id, text: sentenceOf(refusal) }))
  )
  return Array.from(
    Map.groupBy(refusals, ({ text }) => text),
    ([text, hosts]) => {
      const names = hosts.map(({ id }) => nameOf(id)).toSorted()
      return `on ${listFirst(names, maxNames)}, ${text}`
    }
  )
}
