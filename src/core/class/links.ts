/** Decides what the links of a class open, and which links are created. Pure. */
import type { Class, Student } from './class.ts'

/** Longest validity of a link. */
export const maxLinkMs: number = 366 * 24 * 3_600_000
export const defaultLinkMs: number = 7 * 24 * 3_600_000

export interface Link {
  readonly token: string
  /** Id of a student; null: the link is the teacher's. */
  readonly holder: string | null
  readonly expiresMs: number
  /** The teacher's link also downloads grades, and pauses and resets copies. Links of release 0.6.0 were shared without these rights. */
  readonly canManage?: true
}

/** Returns the students whose copies a link opens; null: the link is not valid. */
export function studentsOf(link: Link, { students }: Class, nowMs: number): readonly Student[] | null {
  if (nowMs >= link.expiresMs) return null
  if (link.holder === null) return students
  const own = students.find(({ id }) => id === link.holder)
  return own === undefined ? null : [own]
}

/**
 * Returns the link that a holder has from now on. A valid link keeps its token, and without `validMs` also its end. An
 * expired link never works again, and a token never gains rights.
 */
export function nextLink(
  stored: readonly Link[],
  { holder, token }: Pick<Link, 'holder' | 'token'>,
  nowMs: number,
  validMs?: number
): Link {
  const rights = holder === null ? ({ canManage: true } as const) : {}
  const valid = stored.find(
    (link) => link.holder === holder && nowMs < link.expiresMs && link.canManage === rights.canManage
  )
  if (valid !== undefined && validMs === undefined) return valid
  return { token: valid?.token ?? token, holder, expiresMs: nowMs + (validMs ?? defaultLinkMs), ...rights }
}

export function canManage(link: Link): boolean {
  return link.holder === null && link.canManage === true
}
