/** Decides what a token opens. The files are read for each decision, so a withdrawal needs no message to the server. */
import { errorData, ViolinError } from '#core/base/errors.ts'
import type { Class, Student } from '#core/class/class.ts'
import { canManage, type Link, studentsOf } from '#core/class/links.ts'
import { classFolder, readClass } from '#store/classes/class-file.ts'
import { LinkFiles } from '#class/link-files.ts'
import { StudentError } from '#class/copies.ts'

/** The holder of a valid link. */
export interface Visitor {
  readonly link: Link
  readonly isTeacher: boolean
  /** The students whose copies the link opens. Nothing else leads from a request to a copy. */
  readonly students: readonly Student[]
}

export class Guard {
  readonly links: LinkFiles
  readonly now: () => number
  readonly #dir: string
  readonly #name: string
  readonly #isServed: () => Promise<boolean>

  constructor(dir: string, name: string, now: () => number, isServed: () => Promise<boolean>) {
    this.links = new LinkFiles(classFolder(dir, name))
    this.now = now
    this.#dir = dir
    this.#name = name
    this.#isServed = isServed
  }

  /** Returns null if the token is not valid now. */
  async admit(token: string): Promise<Visitor | null> {
    return (await this.admitAll([token])).get(token) ?? null
  }

  /** Returns the visitors of the valid tokens. */
  async admitAll(tokens: Iterable<string>): Promise<ReadonlyMap<string, Visitor>> {
    const visitors = new Map<string, Visitor>()
    let content: Class | undefined
    for (const token of tokens) {
      const link = await this.links.find(token)
      if (link === null) continue
      if (content === undefined && !(await this.#isServed())) break
      content ??= await readClass(this.#dir, this.#name)
      const students = studentsOf(link, content, this.now())
      if (students !== null) visitors.set(token, { link, isTeacher: link.holder === null, students })
    }
    return visitors
  }
}

/** An error whose text a student may read. Other errors can name hosts, owners and files. */
export class Refusal extends ViolinError {
  constructor(message: string, remedy: string) {
    super('refused', message, remedy)
  }
}

/** Returns an error as a visitor may read it. */
export function disclose({ isTeacher }: Pick<Visitor, 'isTeacher'>, error: unknown): Refusal {
  if (error instanceof Refusal) return error
  if (!isTeacher && !(error instanceof StudentError))
    return new Refusal('this copy or machine is not available now', 'try again, or ask your teacher')
  const { message, remedy } = errorData(error)
  return new Refusal(message, remedy)
}

/** Returns the student with an id. Throws the same error whether another student has it or nobody. */
export function studentOf({ students }: Visitor, id: unknown): Student {
  const student = students.find((one) => one.id === id)
  if (student === undefined) throw new Refusal('this link does not open that copy', 'open your own link')
  return student
}

/** Throws {@link Refusal} unless a teacher's link may manage its class. */
export function assertCanManage({ link }: Visitor, name: string): void {
  if (!canManage(link))
    throw new Refusal(
      'this link is from an earlier release',
      `get a new one with \`violin class links ${name} --teacher\``
    )
}
