import type { Service } from '#api/contract.ts'
import { ruleId } from '#core/faults/active.ts'
import type { Fault } from '#core/faults/kinds.ts'
import { machineFaultId } from '#core/faults/machine-faults.ts'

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
