/** Pauses, kills and resumes programs and steps clocks, by a session with the slice that runs the machine. */
import type { Service } from '#api/contract.ts'
import type { Request } from '#api/methods.ts'
import { errorData, ViolinError } from '#core/base/errors.ts'
import type { HostId } from '#core/base/ids.ts'
import { parseJson } from '#core/base/json.ts'
import type { ViolinView } from '#core/records/view.ts'
import { healingOf, type MachineFault, type MachineFaults } from '#core/status/machine-faults.ts'
import { isMachine } from '#core/spec/drivers.ts'
import { answerTimeout } from '#mesh/limits/answer-timeout.ts'
import { type ProgramResult, readResult } from '#process/sessions/program-result.ts'
import { machineFaults } from '#slice/status.ts'
import { entityState } from '../status/show.ts'
import { sessionHost, type SessionParts } from './open-session.ts'

/** Longer than the time that the slice gives the machine. */
const faultTimeoutMs = 30_000

export async function machineFault(
  parts: SessionParts,
  { violin: name, entity, ...fault }: Request<'machineFault'>
): ReturnType<Service['machineFault']> {
  if ((fault.action === 'clock') !== (fault.offsetS !== undefined))
    throw new ViolinError(
      'usage',
      'only the action `clock` has `offsetS`, and needs it',
      'correct the request'
    )
  const violin = parts.violins.assertRole(parts.violins.find(name), 'operator')
  return { faults: await sendFault(parts, violin, await sessionHost(parts, violin, entity), entity, fault) }
}

/**
 * Resumes all programs of a VIOLIN, and resets all its clocks. Returns the names of the hosts that did not answer. Throws
 * ViolinError if a fault remains on a host that did, after it has tried all others.
 */
export async function healMachines(parts: SessionParts, violin: ViolinView): Promise<string[]> {
  parts.violins.assertRole(violin, 'operator')
  const statuses = await parts.violins.statusesOf(violin)
  const machines = (violin.spec?.entities ?? []).filter(isMachine)
  const states = machines.map((machine) => entityState(violin, machine, statuses))
  const silent = new Set(states.flatMap(({ state, host }) => (state === 'unreachable' ? (host ?? []) : [])))
  const failures: unknown[] = []
  const heal = (host: HostId, entity: string, fault: MachineFault): Promise<unknown> =>
    sendFault(parts, violin, host, entity, fault).catch((error: unknown) => {
      const { code } = errorData(error)
      if (code === 'nobody-reachable') silent.add(host)
      // The end of a machine has ended its faults.
      else if (code !== 'not-running-here') failures.push(error)
    })
  await Promise.all(
    Array.from(statuses, async ([host, status]) => {
      for (const { name, faults } of status?.entities ?? [])
        for (const fault of healingOf(faults)) if (!silent.has(host)) await heal(host, name, fault)
    })
  )
  if (failures.length > 0) throw failures[0]
  return Array.from(silent, (host) => parts.peers.nameOf(host)).toSorted()
}

/** Returns the faults that the machine has afterwards. Throws `nobody-reachable` if the host does not answer. */
async function sendFault(
  { host: own, peers, sessions }: SessionParts,
  violin: ViolinView,
  host: HostId,
  entity: string,
  fault: MachineFault
): Promise<MachineFaults> {
  const exchange = async (): Promise<ProgramResult> => {
    if (host !== own.identity.id) await peers.connect(host)
    const stream = await sessions.open(violin.id, host, { violin: violin.name, entity, fault })
    return readResult(stream, { signal: answerTimeout(faultTimeoutMs) })
  }
  const answer = await exchange().catch((error: unknown) => {
    if (error instanceof ViolinError && !['nobody-reachable', 'timeout'].includes(error.code)) throw error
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
