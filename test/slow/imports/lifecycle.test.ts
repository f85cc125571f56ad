/** Runs each operation on a lab through each front end, and looks at the lab's folder. */
import assert from 'node:assert/strict'
import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { after, test } from 'node:test'
import { argumentsOf } from '#test-mesh/processes.ts'
import { serveDashboard } from '#web/ui/server.ts'
import { clientOf, inside, meshOf, show, until } from '../../support/world.ts'

const mesh = await meshOf('p1', 'p2')
const home = mesh.host('p1')
const client = clientOf(home)
const api = join(home.folder, 'api.sock')
const dashboard = await serveDashboard({ service: client.api, api, port: 0, opened: () => undefined })
after(async () => {
  await dashboard[Symbol.asyncDispose]()
  await mesh[Symbol.asyncDispose]()
})
const { origin, hash } = new URL(dashboard.address)
const opening = await fetch(`${origin}/key`, { method: 'POST', headers: { origin }, body: hash.slice(1) })
const { key } = (await opening.json()) as { key: string }
const timeoutMs = 120_000
const work = join(home.folder, '../work')

async function post(path: string, request: object): Promise<string> {
  const headers = { origin, authorization: `Bearer ${key}` }
  const answer = await (
    await fetch(origin + path, { method: 'POST', headers, body: JSON.stringify(request) })
  ).text()
  assert.doesNotMatch(answer, /"error":/)
  return answer
}

function write(path: string, text: string): string {
  mkdirSync(dirname(join(work, path)), { recursive: true })
  writeFileSync(join(work, path), text)
  return join(work, path)
}

function writeLab(name: string): string {
  write(`${name}/shared/shutdowns`, '')
  write(`${name}/a.shutdown`, 'printf x >>/shared/shutdowns\n')
  return dirname(write(`${name}/lab.conf`, 'a[0]=A\nb[0]=A\n'))
}

/** Returns the processes that keep a lab of this test in sync. */
async function syncProcesses(folder: string): Promise<number[]> {
  const all = readdirSync('/proc').map(Number).filter(Number.isInteger)
  return all.filter((pid) => [api, folder].every((word) => argumentsOf(pid).includes(word)))
}

const effects = {
  stop: { runsScript: true, saves: true, syncs: false },
  start: { runsScript: false, saves: false, syncs: true },
  apply: { runsScript: false, saves: true, syncs: true },
  move: { runsScript: false, saves: true, syncs: true },
  delete: { runsScript: true, saves: true, syncs: false }
}

type Operations = Partial<Record<keyof typeof effects, (violin: string, folder: string) => Promise<unknown>>>

const frontEnds: Record<string, Operations> = {
  cli: {
    stop: (violin) => home.violin('stop', `${violin}/a`),
    start: (violin) => home.violin('start', `${violin}/a`),
    apply: (_, folder) => home.violin('up', folder, '--driver', 'netns', '--pull', 'never'),
    move: (violin) => home.violin('migrate', `${violin}/a`, '--to', 'p2'),
    delete: (violin) => home.violin('down', violin)
  },
  library: {
    stop: (violin) => client.violin(violin).stop('a'),
    start: (violin) => client.violin(violin).start('a'),
    apply: (_, folder) => client.apply(folder, { driver: 'netns', pull: 'never' }),
    delete: (violin) => client.violin(violin).delete()
  },
  dashboard: {
    stop: (violin) => post('/api/power', { violin, entity: 'a', on: false, timeoutMs }),
    start: (violin) => post('/api/power', { violin, entity: 'a', on: true, timeoutMs }),
    async apply(violin) {
      const { ok } = JSON.parse(await post('/topology/read', { violin, text: '' })) as {
        ok: { text: string }
      }
      await post('/topology/apply', { violin, text: ok.text })
    },
    move: (violin) => post('/api/move', { violin, entity: 'a', to: 'p2', timeoutMs })
  }
}

for (const [violin, operations] of Object.entries(frontEnds))
  test(`the ${violin} runs the shutdown scripts of a lab, saves it, and keeps it in sync`, async (context) => {
    const folder = writeLab(violin)
    const shutdowns = (): number => readFileSync(join(folder, 'shared/shutdowns')).length
    // Both machines begin on one host, with one copy of the shared folder.
    await mesh.host('p2').violin('drain')
    await until(
      'the drain',
      () => client.api.hosts({}),
      (hosts) => hosts.some(({ draining }) => draining)
    )
    await using _violin = await client.apply(folder, { driver: 'netns', pull: 'never' })
    await mesh.host('p2').violin('drain', '--off')
    for (const [name, operation] of Object.entries(operations))
      await context.test(name, async () => {
        const { runsScript, saves, syncs } = effects[name as keyof typeof effects]
        // Without its process, only the operation can save the lab.
        for (const pid of await syncProcesses(folder)) process.kill(pid, 'SIGKILL')
        await until(
          'the end of the sync',
          () => syncProcesses(folder),
          ({ length }) => length === 0
        )
        await inside(home, `${violin}/b`, 'touch', `/shared/${name}`)
        const before = shutdowns()
        await operation(violin, folder)
        assert.equal(shutdowns() - before, Number(runsScript))
        if (saves) assert.ok(existsSync(join(folder, 'shared', name)))
        if (!syncs) return
        await inside(home, `${violin}/a`, 'touch', `/shared/after-${name}`)
        await until('the sync', async () => existsSync(join(folder, `shared/after-${name}`)), Boolean)
        const inMachine = () => inside(home, `${violin}/a`, 'cat', '/shared/shutdowns')
        await until('the other direction', inMachine, ({ length }) => length === shutdowns())
      })
  })

/** Each stops and starts the machine `a` in a copy of a lab, and returns the name of that VIOLIN. */
const copies: Record<string, (folder: string) => Promise<string>> = {
  async class(folder) {
    const roster = write('roster.csv', 'name\nAda\n')
    await home.violin(
      'class',
      'start',
      folder,
      roster,
      '--name',
      'ex',
      '--driver',
      'netns',
      '--pull',
      'never'
    )
    await home.violin('class', 'pause', 'ex')
    assert.equal((await show(home, 'ex-ada')).entities[0]?.state, 'stopped')
    await home.violin('class', 'resume', 'ex')
    return 'ex-ada'
  },
  async experiment(folder) {
    await home.violin(
      'import',
      folder,
      '-o',
      join(work, 'lab.violin.yaml'),
      '--driver',
      'netns',
      '--pull',
      'never'
    )
    const scenario = write(
      'run.yaml',
      'name: experiment\ntopology: lab.violin.yaml\nsteps: [{ name: s, restart: a }]\n'
    )
    await home.violin('run', scenario, '--keep', '--output', join(work, 'results'))
    return 'experiment'
  }
}

for (const [name, restart] of Object.entries(copies))
  test(`the ${name} runs no shutdown script, and leaves the folder of its lab alone`, async () => {
    const folder = writeLab(name)
    const violin = client.violin(await restart(folder))
    await using _deleted = { [Symbol.asyncDispose]: () => violin.delete() }
    const count = 'sh /etc/violin/shutdown; cat /shared/shutdowns'
    assert.equal(await inside(home, `${violin.name}/a`, 'sh', '-c', count), 'x')
    assert.deepEqual(await syncProcesses(folder), [])
    assert.equal(readFileSync(join(folder, 'shared/shutdowns'), 'utf8'), '')
  })
