import type { Service } from '#api/contract.ts'
import { ruleId } from '#core/faults/active.ts'
import type { Fault } from '#core/faults/kinds.ts'
import { describeFaults, machineFaultId } from '#core/faults/machine-faults.ts'
import { describePathRule } from '#core/spec/path-rules.ts'

type Answer = Awaited<ReturnType<Service['pathFault' | 'machineFault']>>

/** Returns the answer of the daemon when the fault is in effect, with the ids that heal it. Throws ViolinError. */
export async function injectFault(
  service: Pick<Service, 'pathFault' | 'machineFault'>,
  violin: string,
  fault: Fault,
  timeoutMs: number
): Promise<Answer & { readonly ids: readonly string[] }> {
  if ('rule' in fault) {
    const { rule, ...end } = fault
    const answer = await service.pathFault({ violin, fault: rule, ...end, timeoutMs })
    return { ...answer, ids: [ruleId(answer.fault)] }
  }
  const { machines, ...request } = fault
  const answer = await service.machineFault({ violin, entity: machines, ...request })
  const ids =
    fault.action === 'resume' ? [] : answer.machines.map(({ name }) => machineFaultId(fault.action, name))
  return { ...answer, ids }
}

/** Returns a line for the partition or delay, or for each machine. */
export function describeInjection(answer: Answer): string[] {
  if ('fault' in answer) return [describePathRule(answer.fault)]
  return answer.machines.map(
    ({ name, faults }) => describeFaults(name, faults).join('; ') || `${name} has no fault`
  )
}
