/** Binds the hosts of a roster to their ids, because a host can take any free name. Pure. */
import type { Student } from './class.ts'

interface NamedHost {
  readonly id: string
  readonly name: string
}

/** Returns the students with the id of each host that is seen for the first time. `members`: those that have not left. */
export function withHostIds(students: readonly Student[], members: readonly NamedHost[]): readonly Student[] {
  const idOf = (host: string): string | null => {
    if (members.some(({ id }) => id === host)) return host
    // A team can share a host.
    const shared = students.find((one) => one.host === host && one.hostId != null)?.hostId
    const [only, other] = members.filter(({ name }) => name === host)
    // A host that the class knows by another name has renamed itself.
    const isKnown = students.some(({ hostId }) => hostId === only?.id)
    return shared ?? (only === undefined || other !== undefined || isKnown ? null : only.id)
  }
  return students.map((one) =>
    one.host === null || one.hostId != null ? one : { ...one, hostId: idOf(one.host) }
  )
}

/** Returns why the host that has the name in a student's row gets no role; null: it gets it. */
export function hostWarning({ host, hostId = null }: Student, members: readonly NamedHost[]): string | null {
  const remedy = "if it is this student's, write its id of `violin hosts --wide` into the roster"
  if (members.some(({ id, name }) => name === host && id !== hostId))
    return `a host has taken the name ${host}, and gets no role; ${remedy}`
  if (host === null || members.some(({ id }) => id === hostId)) return null
  return hostId === null
    ? `${host} is not a member of the mesh, and has no role; repeat this command when it has joined`
    : `${host} has left the mesh; write the id of the student's new host into the roster`
}
