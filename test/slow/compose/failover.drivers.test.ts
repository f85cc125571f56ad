/** With a `snapshot:` of its own, a service fails over with the newest copy of its volumes and its root. */
import assert from 'node:assert/strict'
import { globSync, readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { after, describe, test } from 'node:test'
import type { TrashList } from '#api/trash.ts'
import type { LabHost } from '#test-mesh/host.ts'
import { testedDrivers } from '../../support/drivers.ts'
import { meshOf, refused, show, until } from '../../support/world.ts'
import { idle, importApp, Project } from './volume-project.ts'

const lab = await meshOf('home', 'east', 'west')
after(() => lab[Symbol.asyncDispose]())
const home = lab.host('home')
const east = lab.host('east')
const west = lab.host('west')
await importApp(home, '1')

const copied = `volumes: ['rows:/data'], x-violin: { snapshot: 10s }`
/** Writes each number into the volume, and then into the root. */
const counter = `image: "app:1", stop_grace_period: 1s, command: [sh, -c,
  'cp /data/numbers /data/first; cp /numbers /first; while usleep 20000; do echo >>/data/numbers; echo >>/numbers; done']`

function copyTimesOn(host: LabHost): number[] {
  return globSync(join(host.folder, 'kept-copies/*/*/copy.json')).flatMap((path) => {
    try {
      return (JSON.parse(readFileSync(path, 'utf8')) as { at: number }).at
    } catch {
      // A newer copy has just replaced it.
      return []
    }
  })
}

async function untilCopied(hosts: readonly LabHost[]): Promise<void> {
  const now = Date.now()
  for (const host of hosts)
    await until(
      `a copy on ${host.name}`,
      () => copyTimesOn(host),
      (times) => times.some((at) => at > now)
    )
}

/** Waits until all services run on one host other than `former`, and returns that host. */
async function hostAfter(violin: string, former?: LabHost): Promise<LabHost> {
  const hosts = await until(
    'the services on one host',
    async () => (await show(home, violin)).entities.map(({ state, host }) => state === 'running' && host),
    (names) => new Set(names).size === 1 && typeof names[0] === 'string' && names[0] !== former?.name
  )
  return lab.host(hosts[0] as string)
}

const eventsOn = (host: LabHost): string => readFileSync(host.log, 'utf8')

for (const driver of testedDrivers)
  describe(driver, () => {
    const name = `shop-${driver}`
    const project = new Project(home, name, driver)
    // A virtual machine that mounts a volume alone has it on a disk.
    const web = driver === 'netns' ? `, web: { ${idle}, ${copied} }` : ''
    const file = `services: { db: { ${counter}, ${copied} }${web} }\nvolumes: { rows: {} }`
    const write = (row: string): Promise<string> => project.sh('db', `echo ${row} >>/data/rows; sync`)

    test('the machines of a volume fail over together, and the returning host moves its volume to the trash', async () => {
      await project.up(file)
      await home.violin('migrate', `${name}/db`, '--to', 'home')
      await project.sh('db', 'echo root >/note; echo anonymous >/declared/note; chown web /declared/note')
      await write('copied')
      await untilCopied(lab.hosts)
      home.disconnect()
      await write('late')
      await until(
        'the failover, although only the lost host had the image',
        () => [east, west].map(eventsOn).join(),
        (events) =>
          new RegExp(`snapshot-used.*${name}.*\\n(.*\\n)*.*entity-running.*${name}.*db`).test(events)
      )
      home.reconnect()
      await hostAfter(name, home)

      const files = await project.sh('db', 'cat /data/rows /note /declared/note; stat -c %u /declared/note')
      assert.equal(files, 'copied\nroot\nanonymous\n1000')
      const counts = await project.sh('db', 'wc -l </data/first; wc -l </first')
      const [inVolume = 0, inRoot = 0] = counts.split('\n').map(Number)
      assert.ok(inRoot > 0 && [0, 1].includes(inVolume - inRoot), `the copy is not one instant: ${counts}`)
      const events = await until(
        'the event of the returning host',
        () => home.violin('events', name),
        (text) => text.includes('so the volume rows on this host goes to the trash')
      )
      assert.match(events, /db starts with the files that it had on home at \S+Z \(\d+ s ago\)/)
      const { items } = (await home.json('trash', 'list', name)) as TrashList
      const newer = items.find((item) => item.kind === 'volume' && item.name === 'rows')
      await home.violin('trash', 'restore', newer?.id ?? '')
      assert.equal(await project.sh('db', 'cat /data/rows'), 'copied\nlate')
    })

    test('after a failover and `down`, `up` takes the newer volume', async () => {
      await home.violin('migrate', `${name}/db`, '--to', 'east')
      await home.violin('up', project.folder, '--driver', driver, '--yes')
      await untilCopied([home])
      await east.killAll()
      await hostAfter(name, east)
      await write('after')
      const [{ warnings = [] } = {}] = (await show(home, name)).entities
      assert.match(warnings.join(), /^it started with the files that it had on east at \S+Z$/)
      await project.down()
      await east.startDaemon()
      await lab.waitUntilConverged()
      await project.up(file.replaceAll('snapshot: 10s', 'on: east'))
      assert.equal(await project.sh('db', 'tail -n 1 /data/rows'), 'after')
      await project.down('--volumes', '--no-trash')
      await until(
        'the removal of the copies',
        () => lab.hosts.flatMap(copyTimesOn),
        ({ length }) => length === 0
      )
    })
  })

test('without a copy, machines wait for their host, and lose nothing', async () => {
  const project = new Project(home, 'uncopied', 'netns')
  await project.up(
    `services: { db: { ${idle}, ${copied} }, web: { ${idle}, ${copied} } }\nvolumes: { rows: {} }`
  )
  await home.violin('migrate', 'uncopied/db', '--to', 'east')
  await project.sh('db', 'echo row >/data/rows')
  for (const spare of [home, west]) await spare.stopDaemon()
  east.disconnect()
  for (const spare of [home, west]) {
    rmSync(join(spare.folder, 'kept-copies'), { recursive: true, force: true })
    await spare.startDaemon()
  }
  await until(
    'the reason',
    async () => (await show(home, 'uncopied')).entities.map(({ reason }) => reason),
    (reasons) => reasons.every((reason) => reason?.startsWith('its files are on east, which does not answer'))
  )
  east.reconnect()
  await hostAfter('uncopied', east)
  assert.equal(await project.sh('web', 'cat /data/rows'), 'row')
  await project.down('--volumes', '--no-trash')
})

test('a machine does not fail over with a volume unless it has a `snapshot:` of its own', async () => {
  const project = new Project(home, 'half', 'netns')
  const file = `services: { db: { ${idle}, ${copied} }, web: { ${idle}, volumes: ['rows:/data'] } }
volumes: { rows: {} }
x-violin: { defaults: { snapshot: 10s } }`
  refused(
    await project.tryUp(file),
    /volumes connect db and web, so they fail over together, but only db has/
  )
})
