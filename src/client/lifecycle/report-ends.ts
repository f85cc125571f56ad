import { setTimeout as sleep } from 'node:timers/promises'
import type { Service } from '#api/contract.ts'

/** Time in which a machine notices that its program has just ended. */
const noticeMs = 300

/** Resolves when the events of a VIOLIN have each end of a program until now. Slices report these ends with their counters. */
export async function reportEnds(service: Pick<Service, 'stats'>, violin: string): Promise<void> {
  await sleep(noticeMs)
  await service.stats({ name: violin })
}
