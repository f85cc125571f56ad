/** The stored form of a class: one exercise, and a copy of it for each student. */
import type { MachineDriver } from '../spec/drivers.ts'

/** Most students of a class. */
export const maxStudents = 1_000
/** Longest name of a class, characters. The name of a copy adds the student's id. */
export const maxClassNameLength = 28

export interface Student {
  /** A valid name that is unique in the class and never changes, such as `jose-garcia`. */
  readonly id: string
  /** As in the roster: any text. */
  readonly name: string
  /** Identifies the student's row in a later roster: its id, else its e-mail address, else its name. */
  readonly key: string
  /** For the mail with the student's link; absent: the roster has none. */
  readonly email?: string
  /** The host that gets the role operator, as in the roster; null: none. */
  readonly host: string | null
  /** The id that `host` had when it was first seen; null or absent: it was not seen yet. */
  readonly hostId?: string | null
  /** Name of the copy. Other owners can use the same name, so requests use {@link violin}. */
  readonly copy: string
  /** Id of the copy; null: it was not created yet. */
  readonly violin: string | null
  /** The version of the exercise in the copy; absent: it has no copy, or its class has stored no version for it. */
  readonly version?: number
  /** The version of an update that has yet to return work to the copy. */
  readonly unfinished?: number
  /** When a command last started, reset or resumed the copy; absent: unknown. */
  readonly startedMs?: number
  /** The row of the roster, for the variables of the exercise and of its checks. Keys are as `asWord` returns them. */
  readonly cells?: Readonly<Record<string, string>>
}

/** The arguments from which the copies are made. Paths are absolute. */
export interface Exercise {
  /** A topology file or a lab. */
  readonly file: string
  readonly variables: Readonly<Record<string, string>>
  readonly driver?: MachineDriver
  readonly labRoot?: string
  /** A file with checks; absent: those of the topology. */
  readonly checks?: string
  /** Ids of the hosts that run the copies; absent: all but those of the students. */
  readonly hosts?: readonly string[]
}

export interface Class {
  readonly format: 1
  readonly name: string
  readonly exercise: Exercise
  /** Separates the cells of the roster, and so those of the grades. */
  readonly delimiter: string
  /** In the order in which they were added. */
  readonly students: readonly Student[]
}

/** The end of a command's work on one copy. */
export interface Outcome {
  readonly id: string
  readonly copy: string
  /** Why the work on this copy failed, with a remedy; null: it succeeded. */
  readonly problem: string | null
  readonly warnings: readonly string[]
}
