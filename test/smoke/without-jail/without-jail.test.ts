/** The scenarios of this folder that download nothing. */
import { test } from 'node:test'
import { forMachines, needs, program } from '../../support/abilities.ts'
import { offlineLauncher } from '../../runner/isolation.ts'
import { plainContainer, play } from './play.ts'

test(
  'hosts in a plain container run uml machines only as permitted',
  needs('root', 'the guest system', program('script', 'bsdutils')),
  () => {
    play(plainContainer, 'in-container.ts')
  }
)

test(
  'machines get jails as soon as bubblewrap is installed',
  needs('root', 'namespaces', ...forMachines),
  () => {
    play(offlineLauncher([], '--pid', '--kill-child', '--mount-proc'), 'without-bubblewrap.ts')
  }
)
