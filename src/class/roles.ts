/** Gives the hosts of students the role operator in their copies, and ends it. */
import type { Service } from '#api/contract.ts'
import type { Student } from '#core/class/class.ts'
import { findCopy, type Warn } from './copies.ts'

/** Ends the role of each host that the roster no longer names for its student. */
export async function withdrawFormerHosts(
  service: Service,
  before: readonly Student[],
  now: readonly Student[]
): Promise<void> {
  for (const student of before) {
    const { hostId = null } = student
    if (hostId === null || now.find(({ id }) => id === student.id)?.hostId === hostId) continue
    await withdrawRole(service, student, () => undefined)
  }
}

/** Ends the role of a student's host, and returns whether it had one. Throws ViolinError. */
export async function withdrawRole(service: Service, student: Student, warn: Warn): Promise<boolean> {
  const { violin, hostId = null } = student
  const roles = (await findCopy(service, student))?.roles ?? []
  const isOperator = roles.some(({ id, role }) => id === hostId && role === 'operator')
  if (violin === null || hostId === null || !isOperator) return false
  for await (const row of service.share({ name: violin, host: hostId, role: null }))
    if (row.kind === 'warning') warn(row.text)
  return true
}

/** Gives a student's host its role again, and returns whether it lacked one. Throws ViolinError. */
export async function restoreRole(service: Service, student: Student, warn: Warn): Promise<boolean> {
  const { hostId = null } = student
  const copy = await findCopy(service, student)
  if (copy === null || hostId === null || copy.roles?.some(({ id }) => id === hostId) === true) return false
  await giveRole(service, copy.id, hostId, warn)
  return true
}

export async function giveRole(service: Service, violin: string, host: string, warn: Warn): Promise<void> {
  for await (const row of service.share({ name: violin, host, role: 'operator' }))
    if (row.kind === 'warning') warn(row.text)
}
