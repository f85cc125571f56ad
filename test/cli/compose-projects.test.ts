/** A quick part of the projects whose results come from Docker (test/slow/compose/docker.test.ts). */
import { after, describe, test } from 'node:test'
import { Lab } from '#test-mesh/lab.ts'
import { onLoopbackPorts } from '#test-mesh/loopback-ports.ts'
import { writeFiles } from '../daemon/up.ts'
import { imageArchives, Player, violinEngine } from '../slow/compose/beside-docker/engines.ts'
import { filesOf, projects } from '../slow/compose/beside-docker/projects.ts'
import { fileNeeds } from '../support/abilities.ts'
import { scratchFolder } from '../support/scratch-folder.ts'
import { succeeded } from '../support/world.ts'

await fileNeeds('root', 'bubblewrap', 'the guest system', 'TAP devices')
const lab = await Lab.create(await onLoopbackPorts([{ name: 'home' }]))
after(() => lab[Symbol.asyncDispose]())
await lab.foundMesh()
const host = lab.host('home')
const [input = ''] = await imageArchives()
succeeded(await host.runViolin(['image', 'import', '-'], { input }))

const quick = Object.entries(projects).filter(([title]) =>
  /waits for health|shared network|with its profile/.test(title)
)

describe('as under Docker', { concurrency: true }, () => {
  for (const [index, [title, project]] of quick.entries())
    test(title, async (t) => {
      const name = `quick-${index}`
      const folder = writeFiles(scratchFolder(t), filesOf(project, name))
      const engine = violinEngine((args) => host.runViolin(args), { name, folder, driver: 'netns' })
      await project.play(new Player(engine), folder)
    })
})
