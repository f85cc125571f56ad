/** Requests that change a class. Only the daemon writes its roster, versions and results; clients read the files. */
import type { Class } from '#core/class/class.ts'
import type { NewResult, WorkFile } from '#core/class/results.ts'

export interface ClassService {
  /** Stores the roster of a class, and first a version of its exercise or the records of a copy's machines, if the request has them. */
  putClass(request: {
    readonly content: Class
    readonly version?: { readonly number: number; readonly data: Uint8Array }
    readonly machines?: { readonly student: string; readonly data: Uint8Array }
  }): Promise<Record<string, never>>
  /** Stores a result of a student, which then never changes. */
  addClassResult(request: {
    readonly name: string
    readonly student: string
    readonly result: NewResult
    readonly work: readonly WorkFile[]
  }): Promise<{ readonly number: number }>
  /** Removes students with their results, and the class with its last student. */
  removeStudents(request: {
    readonly name: string
    readonly students: readonly string[]
  }): Promise<Record<string, never>>
}
