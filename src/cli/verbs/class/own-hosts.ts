/**
 * Ends and restores the access of students who have a host of their own, together with the links. A failure is only
 * reported, because the commands for links also work without a daemon.
 */
import type { Service } from '#api/contract.ts'
import { restoreRole, withdrawRole } from '#class/roles.ts'
import type { Student } from '#core/class/class.ts'
import { reportLine } from '#terminal/print.ts'
import { forEachCopy } from './outcomes.ts'

export async function withdrawHosts(service: Service, students: readonly Student[]): Promise<void> {
  const outcomes = await forEachCopy(students.filter(hasHost), 'withdrawing roles', async (student, warn) => {
    if (await withdrawRole(service, student, warn)) warn(`${student.host} has lost its role in the copy`)
  })
  if (outcomes.some(({ problem }) => problem !== null))
    reportLine('warning: the students with ✘ may still enter their copies; repeat the command')
}

export async function readmitHosts(service: Service, students: readonly Student[]): Promise<void> {
  await forEachCopy(students.filter(hasHost), 'restoring roles', async (student, warn) => {
    if (await restoreRole(service, student, warn)) warn(`${student.host} can enter the copy again`)
  })
}

function hasHost({ host }: Student): boolean {
  return host !== null
}
