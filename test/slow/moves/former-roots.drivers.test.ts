/** The trash gets the changed files of a machine without `keep:` that ends, and nothing else. */
import assert from 'node:assert/strict'
import { existsSync, globSync, lstatSync, mkdtempSync, readFileSync } from 'node:fs'
import { join, relative } from 'node:path'
import { after, test, type TestContext } from 'node:test'
import { argumentsOf } from '#test-mesh/processes.ts'
import { testedDrivers, vmDriver } from '../../support/drivers.ts'
import {
  apply,
  clientOf,
  createSharedMesh,
  exec,
  inside,
  remove,
  succeeded,
  until,
  workload
} from '../../support/world.ts'

const lab = await createSharedMesh()
after(() => lab[Symbol.asyncDispose]())
const home = lab.host('p1')
const other = lab.host('p2')
const { api } = clientOf(home)

function topology(words: string, peer: string = 'peer'): string {
  return `
name: net
lans: { l: { subnet: 10.0.0.0/24 } }
hosts:
  m: { lan: l, ${words} }
  ${peer}: { lan: l, on: p1, driver: netns }
`
}

async function start(t: TestContext, text: string): Promise<void> {
  t.after(async () => {
    await remove(home, 'net')
    await api.emptyTrash({})
  })
  await apply(home, text)
}

const shell = (script: string): Promise<string> => inside(home, 'net/m', 'sh', '-ec', script)
const itemIds = async (): Promise<string[]> => (await api.trash({})).items.map(({ id }) => id)

async function run(line: string, input: string = ''): Promise<string> {
  const { stdout, stderr } = succeeded(await home.runViolin(line.split(' '), { input }))
  return (stdout + stderr).replaceAll(/\s+/g, ' ')
}

/** Restores an item, and returns the text of each file below /srv. No item may have files of /run or of other mounts. */
async function restore(id: string | undefined): Promise<Record<string, string>> {
  const folder = mkdtempSync(join(home.folder, '../restored-'))
  await run(`trash restore ${id} ${folder}`)
  assert.deepEqual(
    ['run', 'dev', 'mnt/memory'].filter((path) => existsSync(join(folder, path))),
    []
  )
  const files = globSync(join(folder, 'srv/**')).filter((path) => lstatSync(path).isFile())
  return Object.fromEntries(
    files.map((path) => [relative(join(folder, 'srv'), path), readFileSync(path, 'utf8')])
  )
}

/** Runs a command, and restores the item that it adds. A command waits only for a short time, which a busy guest can exceed. */
async function savedBy(line: string, input: string = ''): Promise<Record<string, string>> {
  const former = await itemIds()
  await run(line, input)
  const isNew = (id: string): boolean => !former.includes(id)
  return restore((await until('the item', itemIds, (ids) => ids.some(isNew))).find(isNew))
}

for (const driver of testedDrivers) {
  for (const image of ['tiny', 'router'])
    test(`restart, up and stop save the changed files: ${driver}, ${image}`, async (t) => {
      const words = `on: p2, driver: ${driver}, image: ${image}, run: 'mkdir -p /srv; printf start >/srv/begun'`
      await start(t, topology(words))
      // The host changes /etc/hosts of the running machine.
      await apply(home, topology(words, 'renamed'))
      await until(
        'the name',
        () => shell('cat /etc/hosts'),
        (text) => text.includes('renamed')
      )
      await shell(
        `echo secret >/run/key; mkdir -p /mnt/memory; mount -t tmpfs none /mnt/memory; echo secret >/mnt/memory/key`
      )
      assert.doesNotMatch(await run('restart net/m'), /trash/)
      assert.deepEqual(await itemIds(), [])

      await shell(`printf new >/srv/old; touch -d 2001-01-01 /srv/old; echo secret >/run/key
        mkdir -p /mnt/memory; mount -t tmpfs none /mnt/memory; echo secret >/mnt/memory/key`)
      assert.deepEqual(await savedBy('restart net/m'), { begun: 'start', old: 'new' })

      await shell('[ ! -e /srv/old ]; printf edited >/srv/begun')
      const changed = topology(`${words}, env: { A: b }`, 'renamed')
      assert.match(await run('plan -', changed), /changed: env; its changed files go to the trash/)
      assert.deepEqual(await savedBy('apply - --yes', changed), { begun: 'edited' })

      // The slice of that host ends with its only machine.
      await shell('printf last >/srv/begun')
      assert.deepEqual(await savedBy('stop net/m'), { begun: 'last' })
      assert.equal((await itemIds()).length, 3)
    })

  test(`the last write of a program is saved, and \`down\` saves nothing: ${driver}`, async (t) => {
    const program = `mkdir -p /srv; trap 'printf bye >/srv/last; exit' TERM; while :; do sleep 0.1; done`
    await start(t, topology(`on: p1, driver: ${driver}, command: [sh, -c, "${program}"]`))
    assert.deepEqual(await savedBy('restart net/m'), { last: 'bye' })
    assert.doesNotMatch(await run('delete net --yes'), /trash/)
    assert.equal((await itemIds()).length, 1)
    assert.deepEqual(globSync(join(home.folder, 'kept/*')), [])
    await apply(home, topology('driver: netns'))
  })

  test(`a move saves nothing, and a restart saves what has moved: ${driver}`, async (t) => {
    await start(t, topology(`on: p1, driver: ${driver}`))
    await shell('mkdir -p /srv; printf moved >/srv/file')
    await apply(home, topology(`on: p2, driver: ${driver}`))
    assert.deepEqual(await itemIds(), [])
    assert.deepEqual(await savedBy('restart net/m'), { file: 'moved' })
  })
}

test('`restart`, `up` and `stop` report the item', async (t) => {
  await start(t, topology('on: p2, driver: netns'))
  for (const line of ['restart net/m', 'apply - --yes', 'stop net/m']) {
    await shell('touch /root/work')
    const output = await run(line, topology('on: p2, driver: netns, env: { A: b }'))
    assert.match(output, /moved the changed files of net\/m to the trash/)
  }
})

test('the start of a router saves nothing', async (t) => {
  const routers = testedDrivers.map(
    (driver) => `${driver}: { nics: [l], driver: ${driver}, image: router, routing: ospf }`
  )
  await start(t, `name: net\nlans: { l: { subnet: 10.0.0.0/24 } }\nrouters: { ${routers.join()} }`)
  await until(
    'the neighbour',
    () => inside(home, 'net/netns', 'vtysh', '-c', 'show ip ospf neighbor'),
    (text) => text.includes('Full'),
    60_000
  )
  await run('restart net --yes')
  assert.deepEqual(await itemIds(), [])
})

test('automatic restarts displace only each other, also without a daemon', async (t) => {
  await start(t, topology('on: p1, driver: netns, users: true'))
  const write = (text: string): string =>
    `mkdir -p /srv; printf ${text} >/srv/file; chown 7 /srv/file; chmod 600 /srv/file`
  for (const text of ['a', 'b', 'c', 'd']) {
    await shell(write(text))
    await run('restart net/m')
  }
  await until('the latest three', itemIds, ({ length }) => length === 3)
  const untilFresh = (): Promise<unknown> =>
    until(
      'the restart',
      () => exec(home, 'net/m', 'test', '!', '-e', '/srv/file'),
      ({ status }) => status === 0
    )
  await shell(write('crash'))
  await exec(home, 'net/m', 'reboot')
  await untilFresh()
  await until('the item', itemIds, ({ length }) => length === 4)
  await shell(write('alone'))
  await home.stopDaemon()
  const isFirstProcess = (pid: number): boolean =>
    /NSpid:.*\t1\n/.test(readFileSync(`/proc/${pid}/status`, 'utf8')) &&
    existsSync(`/proc/${pid}/root/srv/file`)
  process.kill(workload(home).find(isFirstProcess) ?? assert.fail(), 'SIGKILL')
  const saved = async (): Promise<string[]> =>
    globSync(join(home.folder, 'kept/*/files/_automatic-root-m-????????'))
  await until('the saved files', saved, ({ length }) => length === 1)
  await home.startDaemon()
  await lab.waitUntilConverged()
  const texts: unknown[] = []
  for (const id of await until('the items', itemIds, ({ length }) => length === 5))
    texts.push((await restore(id))['file'])
  assert.deepEqual(texts, ['b', 'c', 'd', 'crash', 'alone'])
})

test('a hung virtual machine restarts, with a warning', async (t) => {
  await start(t, topology(`on: p2, driver: ${vmDriver}`))
  await shell('mkdir -p /srv; printf lost >/srv/file')
  const isGuest = (pid: number): boolean => /linux|qemu-system/.test(argumentsOf(pid)[0] ?? '')
  for (const pid of workload(other).filter(isGuest)) process.kill(pid, 'SIGSTOP')
  await run('restart net/m')
  await shell('[ ! -e /srv/file ]')
  assert.match(
    succeeded(await other.runViolin(['events'])).stdout,
    /changed files of net\/m .*the machine did not answer/
  )
  assert.deepEqual(await itemIds(), [])
})
