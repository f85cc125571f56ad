/** Reads `machines/ID.json.gz` of a class: the baseline of each machine of a copy, and the work of an unfinished update. */
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import type { MachineRecord } from '#core/class/carry.ts'
import { readPacked } from './packed.ts'

/** By the name of the machine. */
export type MachineRecords = Map<string, MachineRecord>

export function machineRecordsFile(classFolder: string, student: string): string {
  return join(classFolder, 'machines', `${student}.json.gz`)
}

/** Throws ViolinError `store-damaged`. */
export async function readMachineRecords(classFolder: string, student: string): Promise<MachineRecords> {
  const file = machineRecordsFile(classFolder, student)
  return new Map(existsSync(file) ? ((await readPacked(file)) as [string, MachineRecord][]) : [])
}
