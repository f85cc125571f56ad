/** Docker gives the results that beside-docker.test.ts expects of VIOLIN. This needs an engine that answers. */
import { execFileSync } from 'node:child_process'
import { after, describe, test } from 'node:test'
import { writeFiles } from '../../daemon/up.ts'
import { scratchFolder } from '../../support/scratch-folder.ts'
import { dockerEngine, findCompose, imageArchives, imageNames, Player } from './beside-docker/engines.ts'
import { filesOf, projects } from './beside-docker/projects.ts'
import { join } from 'node:path'

const compose = findCompose()

await describe(
  'docker',
  { concurrency: 3, skip: compose === undefined && 'no engine of Docker answers' },
  async () => {
    for (const input of await imageArchives()) execFileSync('docker', ['load'], { input })
    after(() => execFileSync('docker', ['image', 'rm', ...imageNames]))
    for (const [index, [title, project]] of Object.entries(projects).entries())
      test(title, async (t) => {
        const name = `violin-test-${index}`
        const folder = writeFiles(join(scratchFolder(t), name), filesOf(project, name))
        const engine = dockerEngine(compose ?? [], name, folder)
        await project.play(new Player(engine), folder).finally(() => engine.down(['--volumes']))
      })
  }
)
