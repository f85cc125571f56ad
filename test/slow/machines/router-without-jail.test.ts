/** The image `router` in a plain container. */
import { execFileSync } from 'node:child_process'
import { join } from 'node:path'
import { test } from 'node:test'
import { routerImage } from '../../images/router-image.ts'
import { plainContainer, play } from '../../smoke/without-jail/play.ts'

const images = join((await routerImage()).folder, 'images')

for (const [name, id] of Object.entries({ root: '0', 'an ordinary user': '4321' }))
  test(`${name} runs routers without a jail`, () => {
    const asUser = ['setpriv', '--reuid', id, '--regid', id, '--clear-groups']
    play([...plainContainer, ...asUser], 'two-routers.ts', (folder) => {
      execFileSync('cp', ['-a', images, folder])
      execFileSync('chown', ['-hR', `${id}:${id}`, folder])
    })
  })
