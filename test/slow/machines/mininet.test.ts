/** examples/mininet with the fewest rights. */
import { execFileSync } from 'node:child_process'
import { join } from 'node:path'
import { test } from 'node:test'
import { routerImage } from '../../images/router-image.ts'
import { plainContainer, play } from '../../smoke/without-jail/play.ts'

const built = await routerImage(['mininet', 'openvswitch-switch', 'openvswitch-testcontroller'])
const example = join(import.meta.dirname, '../../../examples/mininet')
const user = '4321'

test('an ordinary user runs Mininet in a plain container', () => {
  const asUser = ['setpriv', '--reuid', user, '--regid', user, '--clear-groups']
  play([...plainContainer, ...asUser], 'mininet.ts', (folder) => {
    execFileSync('cp', ['-a', join(built.folder, 'images'), example, folder])
    execFileSync('chown', ['-hR', `${user}:${user}`, folder])
  })
})
