/** Stores changes of single students. The daemon replaces the whole roster, so the caller needs the lock of the classes. */
import type { Service } from '#api/contract.ts'
import { SerialQueue } from '#core/async/serial-queue.ts'
import type { Class, Student } from '#core/class/class.ts'
import type { MachineRecords } from '#store/classes/machine-records.ts'
import { pack } from '#store/classes/packed.ts'

/** Throws ViolinError. */
export type PutStudent = (student: Student, records?: MachineRecords) => Promise<void>

export function studentWriter(service: Service, stored: Class): PutStudent {
  let { students } = stored
  const writes = new SerialQueue()
  return async (student, records) => {
    students = students.map((one) => (one.id === student.id ? student : one))
    const machines = records && { machines: { student: student.id, data: await pack([...records]) } }
    await writes.run(() => service.putClass({ content: { ...stored, students }, ...machines }))
  }
}
