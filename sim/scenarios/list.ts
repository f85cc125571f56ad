/** All named scenarios. */
import type { Family } from './family.ts'
import { elections } from './elections.ts'
import { entities } from './entities.ts'
import { faults } from './faults.ts'
import { lives } from './liveness.ts'
import { members } from './membership.ts'
import { unwell } from './unwell.ts'

export const families: readonly Family[] = [
  ...elections,
  ...members,
  ...lives,
  ...faults,
  ...entities,
  ...unwell
]
