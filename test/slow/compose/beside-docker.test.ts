/** Small projects give the results of Docker (docker.test.ts): in namespaces of root and of a user, and in virtual machines. */
import { execFileSync } from 'node:child_process'
import { chmodSync, mkdtempSync, realpathSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, describe, test } from 'node:test'
import { Lab } from '#test-mesh/lab.ts'
import { writeFiles } from '../../daemon/up.ts'
import { fileNeeds, forBuilds } from '../../support/abilities.ts'
import { nearMs } from '../../support/world.ts'
import { accountOn, accounts } from './account.ts'
import { imageArchives, Player, violinEngine } from './beside-docker/engines.ts'
import { filesOf, projects } from './beside-docker/projects.ts'

await fileNeeds(...forBuilds)
const lab = await Lab.create(accounts.map((name) => ({ name, delayMs: nearMs })))
const work = realpathSync(mkdtempSync(join(tmpdir(), 'violin-services-')))
after(async () => {
  await lab[Symbol.asyncDispose]()
  rmSync(work, { recursive: true })
})
chmodSync(work, 0o755)
const users = {
  root: await accountOn(lab.host('root'), 'root', work),
  games: await accountOn(lab.host('games'), 'games', work)
}
for (const account of accounts) {
  await users[account].violin(['init', '--name', account])
  await users[account].violin(['daemon', '--detach'])
  for (const input of await imageArchives()) await users[account].violin(['image', 'import', '-'], { input })
}

const settings = [
  ['root', 'netns'],
  ['games', 'netns'],
  ['root', 'uml']
] as const

describe('VIOLIN', { concurrency: 3 }, () => {
  for (const [account, driver] of settings)
    for (const [index, [title, project]] of Object.entries(projects).entries())
      if (driver === 'netns' || project.needsNamespaces !== true)
        test(`${title}: ${driver} of ${account}`, async () => {
          const name = `${driver}-${account}-${index}`
          const folder = writeFiles(join(work, name), filesOf(project, name))
          execFileSync('chown', ['-R', `${account}:`, folder])
          const engine = violinEngine(users[account].attempt, { name, folder, driver })
          await project
            .play(new Player(engine), folder)
            .finally(() => engine.down(['--volumes', '--no-trash']))
        })
})
