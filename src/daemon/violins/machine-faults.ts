/** Begins and ends the faults of single machines, by a session with the slice that runs each. */
import type { Duplex } from 'node:stream'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Service } from '#api/contract.ts'
import type { Request } from '#api/methods.ts'
import { errorData, isTransient, ViolinError } from '#core/base/errors.ts'
import { findByName } from '#core/base/find-by-name.ts'
import type { HostId } from '#core/base/ids.ts'
import { parseJson } from '#core/base/json.ts'
import { encodeSessionFrame, sessionFrameType } from '#core/base/session.ts'
import type { ViolinView } from '#core/records/view.ts'
import { expandGroups } from '#core/faults/groups.ts'
import type { Spec } from '#core/spec/spec.ts'
import {
  assertMachineAllows,
  faultActions,
  type MachineFault,
  machineFaultId,
  type MachineFaults,
  singleFaults
} from '#core/faults/machine-faults.ts'
import { isMachine } from '#core/spec/drivers.ts'
import { answerTimeout } from '#mesh/limits/answer-timeout.ts'
import { type ProgramResult, readResult, type RunOptions } from '#process/sessions/program-result.ts'
import { machineFaults } from '#slice/status.ts'
import { entityState } from '../status/show.ts'
import { entityNamed, sessionHost, type SessionParts } from './open-session.ts'

/** Longer than the time that the slice gives the machine. */
const faultTimeoutMs = 30_000

interface Place {
  readonly entity: string
  readonly host: HostId
}

/** Throws the first ViolinError after all hosts have answered; the other machines then have the fault, unless it is a crash. */
export async function machineFault(
  parts: SessionParts,
  { violin: name, entity: group, ...fault }: Request<'machineFault'>
): ReturnType<Service['machineFault']> {
  assertComplete(fault)
  const violin = parts.violins.assertRole(parts.violins.find(name), 'operator')
  const [names = []] = expandGroups(violin.spec as Spec, [[group].flat()])
  if (names.length === 0)
    throw new ViolinError('usage', `${violin.name} has no other vHosts`, 'name machines')
  for (const one of names) assertMachineAllows(entityNamed(violin, one), fault)
  const places = await Promise.all(
    names.map(async (entity) => ({ entity, host: await sessionHost(parts, violin, entity) }))
  )
  const results = await (fault.action === 'crash'
    ? crashGroup(parts, violin, places, fault)
    : allAnswers(places.map((place) => sendFault(parts, violin, place, fault))))
  const machines = results.map((faults, index) => ({ name: names[index] as string, faults }))
  return { faults: results[0] ?? {}, machines }
}

/** Waits for all requests. Throws the earliest error, which may have caused the others. */
async function allAnswers(requests: readonly Promise<MachineFaults>[]): Promise<MachineFaults[]> {
  const answers = Promise.all(requests)
  await Promise.allSettled([answers, ...requests])
  return answers
}

/** A host can fail after the others have got their cue. Then this restores the power that it has cut. */
async function crashGroup(
  parts: SessionParts,
  violin: ViolinView,
  places: readonly Place[],
  fault: MachineFault
): Promise<MachineFaults[]> {
  const before = await parts.statuses.ofAll(new Set(places.map(({ host }) => host)), violin.id)
  const requests = sendTogether(parts, violin, places, fault)
  const restorePower = async (place: Place, index: number): Promise<void> => {
    await requests[index]
    const status = findByName(before.get(place.host)?.entities ?? [], place.entity)
    if (status?.faults?.isCrashed !== true) await sendFault(parts, violin, place, { action: 'resume' })
  }
  try {
    return await allAnswers(requests)
  } catch (error: unknown) {
    await Promise.allSettled(places.map(restorePower))
    throw error
  }
}

/** Tells the slices to begin when all of them are ready, so that the signals arrive at one instant. If one refuses, none begins. */
function sendTogether(
  parts: SessionParts,
  violin: ViolinView,
  places: readonly Place[],
  fault: MachineFault
): Promise<MachineFaults>[] {
  const delayTo = ({ host }: Place): number => (parts.mesh.rttMs(host) ?? 0) / 2
  const sessions = places.map((place) => ({ place, ready: Promise.withResolvers<unknown>() }))
  // A session can also fail after its slice was ready.
  const failure = Promise.withResolvers<never>()
  const allReady = Promise.all(sessions.map(({ ready }) => ready.promise))
  const longestDelay = Promise.race([allReady, failure.promise]).then(() => Math.max(...places.map(delayTo)))
  longestDelay.catch(() => undefined)
  return sessions.map(({ place, ready }) => {
    const request = sendFault(parts, violin, place, fault, async () => {
      ready.resolve(null)
      await sleep(Math.max(0, (await longestDelay) - delayTo(place)))
    })
    request.then(ready.resolve, failure.reject)
    return request
  })
}

/** Returns the reply to a slice that is ready. The reply does not wait for the group, because only a reader notices the loss of a host. */
function cueAfter(awaitGroup: () => Promise<void>, stream: Duplex): NonNullable<RunOptions['reply']> {
  let cue: Promise<unknown> | undefined
  return () => {
    cue ??= awaitGroup().then(
      () => stream.write(encodeSessionFrame(sessionFrameType.stdin, Buffer.from('\n'))),
      () => stream.destroy()
    )
    return Promise.resolve(null)
  }
}

function assertComplete({ action, offsetS, disk, forMs }: MachineFault): void {
  const mistakes = {
    'only the action `clock` has `offsetS`, and needs it': (action === 'clock') !== (offsetS !== undefined),
    'only the action `disk` has `disk`': action !== 'disk' && disk !== undefined,
    'only a slow disk has `delayMs`, and needs it': (disk?.mode === 'slow') !== (disk?.delayMs !== undefined),
    '`resume` has no `forMs`': action === 'resume' && forMs !== undefined
  }
  for (const [message, isMade] of Object.entries(mistakes))
    if (isMade) throw new ViolinError('usage', message, 'correct the request')
}

/**
 * Ends the faults of all machines that `isHealed`. Returns the names of the hosts that did not answer. Throws ViolinError if a
 * fault remains on a host that did, after it has tried all others.
 */
export async function healMachines(
  parts: SessionParts,
  violin: ViolinView,
  isHealed: (id: string) => boolean = () => true
): Promise<string[]> {
  parts.violins.assertRole(violin, 'operator')
  const statuses = await parts.violins.statusesOf(violin)
  const machines = (violin.spec?.entities ?? []).filter(
    (entity) =>
      isMachine(entity) && faultActions.some((action) => isHealed(machineFaultId(action, entity.name)))
  )
  const states = machines.map((machine) => entityState(violin, machine, statuses))
  const silent = new Set(states.flatMap(({ state, host }) => (state === 'unreachable' ? (host ?? []) : [])))
  const failures: unknown[] = []
  const heal = (host: HostId, entity: string, fault: MachineFault): Promise<unknown> =>
    sendFault(parts, violin, { entity, host }, fault).catch((error: unknown) => {
      const { code } = errorData(error)
      if (code === 'nobody-reachable') silent.add(host)
      // The end of a machine has ended its faults.
      else if (code !== 'not-running-here') failures.push(error)
    })
  const reports = [...statuses].flatMap(([host, status]) =>
    (status?.entities ?? []).map((report) => ({ host, report }))
  )
  await Promise.all(
    reports.map(async ({ host, report: { name, faults } }) => {
      for (const { id, healing } of singleFaults(name, faults))
        if (isHealed(id) && !silent.has(host)) await heal(host, name, healing)
    })
  )
  if (failures.length > 0) throw failures[0]
  return Array.from(silent, (host) => parts.peers.nameOf(host)).toSorted()
}

/** Returns the faults that the machine has afterwards. Throws `nobody-reachable` if the host does not answer. */
async function sendFault(
  { host: own, peers, sessions }: SessionParts,
  violin: ViolinView,
  { entity, host }: Place,
  fault: MachineFault,
  awaitGroup?: () => Promise<void>
): Promise<MachineFaults> {
  const exchange = async (): Promise<ProgramResult> => {
    if (host !== own.identity.id) await peers.connect(host)
    const stream = await sessions.open(violin.id, host, { violin: violin.name, entity, fault })
    const signal = answerTimeout(faultTimeoutMs)
    return readResult(stream, { signal, ...(awaitGroup && { reply: cueAfter(awaitGroup, stream) }) })
  }
  const answer = await exchange().catch((error: unknown) => {
    if (error instanceof ViolinError && !isTransient(error)) throw error
    return null
  })
  const { data } = machineFaults.safeParse(parseJson(answer?.stdout ?? ''))
  if (data !== undefined) return data
  throw new ViolinError(
    'nobody-reachable',
    `${peers.nameOf(host)}, the host of ${entity}, has not confirmed \`${fault.action}\``,
    'see `violin hosts`, and try again'
  )
}
