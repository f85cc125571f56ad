/** Reads `machines/ID.json.gz` of a class: the baseline of each machine of a copy, and the work that an update or a pause has stored. */
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import type { MachineRecord, PendingWork } from '#core/class/carry.ts'
import type { Student } from '#core/class/class.ts'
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

/** Returns the work that an update has yet to return, by the name of its machine. Throws ViolinError `store-damaged`. */
export async function readPendingWork(
  classFolder: string,
  { id, unfinished }: Student
): Promise<Map<string, PendingWork>> {
  const records = unfinished === undefined ? [] : [...(await readMachineRecords(classFolder, id))]
  return new Map(records.flatMap(([name, { pending }]) => (pending === undefined ? [] : [[name, pending]])))
}

/** Returns the machines to which a resume has yet to return typed settings. Throws ViolinError `store-damaged`. */
export async function readPausedMachines(classFolder: string, { id }: Student): Promise<string[]> {
  const records = await readMachineRecords(classFolder, id)
  return [...records].flatMap(([name, { paused }]) => (paused === undefined ? [] : name))
}
