import type { Random } from '../random.ts'
import type { Scenario } from '../scenario.ts'

/** A named scenario for any number of hosts. The random generator chooses its details. */
export interface Family {
  readonly name: string
  readonly why: string
  /** Default number of hosts. */
  readonly hosts: number
  /** Smallest useful number of hosts; absent: 2. */
  readonly least?: number
  make(hosts: number, random: Random): Scenario
}
