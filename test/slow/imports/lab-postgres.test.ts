/** Debian's PostgreSQL initialises an empty bind, and keeps its rows while hosts fail. */
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { hostLossTimeoutMs } from '#core/run/claims.ts'
import { routerImage } from '../../images/router-image.ts'
import { dockerArchive } from '../../images/saved-image.ts'
import { testedDrivers } from '../../support/drivers.ts'
import { exec, inside, meshOf, show, until } from '../../support/world.ts'

/** Longer than a failover takes. */
const outageMs = 2.5 * hostLossTimeoutMs

/** Does what the entry point of the usual image does. */
const entryPoint = `#!/bin/sh
data=/var/lib/postgresql/data
programs=$(echo /usr/lib/postgresql/*/bin)
grep -q ^postgres /etc/passwd || { echo postgres:x:999:999::/tmp:/bin/sh >>/etc/passwd; echo postgres:x:999: >>/etc/group; }
mkdir -p /run/postgresql
chown -R postgres $data /run/postgresql
chmod 700 $data
[ -s $data/PG_VERSION ] || su postgres -c "$programs/initdb -D $data --no-locale --no-sync" || exit
exec su postgres -c "exec $programs/postgres -D $data -c jit=off -c shared_buffers=16MB"
`

const work = mkdtempSync(join(tmpdir(), 'violin-lab-postgres-'))
const { folder: cache, hash } = await routerImage(['postgresql'])
const layer = execFileSync('tar', ['-cf', '-', '-C', join(cache, 'images', hash, 'root'), '.'], {
  maxBuffer: 2 ** 30
})
writeFileSync(join(work, 'db.tar'), await dockerArchive({ layers: [layer], config: {}, reference: 'db:1' }))
const mesh = await meshOf('home', 'other')
after(async () => {
  await mesh[Symbol.asyncDispose]()
  rmSync(work, { recursive: true, force: true })
})
const home = mesh.host('home')
const other = mesh.host('other')
for (const host of mesh.hosts) await host.violin('image', 'import', join(work, 'db.tar'))

const psql = (query: string) => ['sh', '-c', '/usr/lib/postgresql/*/bin/psql -U postgres -Atc "$0"', query]
const addRows = () => inside(home, 'db/pg', ...psql('insert into rows select generate_series(1, 1000)'))

async function rowCount(): Promise<number> {
  const ask = () => exec(home, 'db/pg', ...psql('select 1'))
  await until('the database', ask, ({ status }) => status === 0, 180_000)
  await inside(home, 'db/pg', ...psql('create table if not exists rows (n int)'))
  return Number(await inside(home, 'db/pg', ...psql('select count(*) from rows')))
}

async function moveTo(host: string): Promise<void> {
  if ((await show(home, 'db')).entities[0]?.host !== host) await home.violin('migrate', 'db/pg', '--to', host)
}

for (const driver of testedDrivers)
  test(`the rows survive a cut line, a power cut, and a start from the mirror: ${driver}`, async (t) => {
    const lab = mkdtempSync(join(work, 'lab-'))
    mkdirSync(join(lab, 'data'))
    writeFileSync(join(lab, 'start'), entryPoint, { mode: 0o755 })
    const binds = ['data:/var/lib/postgresql/data', 'start:/start']
    const pg = { kind: 'linux', image: 'db:1', memory: '256Mb', binds, cmd: '/start' }
    writeFileSync(join(lab, 'db.clab.yml'), JSON.stringify({ name: 'db', topology: { nodes: { pg } } }))
    t.after(() => home.runViolin(['down', 'db', '--yes']))
    await home.violin('up', lab, '--driver', driver, '--pull', 'never')
    assert.equal(await rowCount(), 0)
    await moveTo('home')
    assert.equal(await rowCount(), 0)

    await addRows()
    home.disconnect()
    await addRows()
    await sleep(outageMs)
    home.reconnect()
    await mesh.waitUntilConverged()
    assert.equal(await rowCount(), 2_000)

    await addRows()
    await home.killAll()
    await sleep(outageMs)
    await home.startDaemon()
    await mesh.waitUntilConverged()
    assert.equal(await rowCount(), 3_000)
    await home.violin('save', 'db')
    assert.doesNotMatch((await home.runViolin(['status'])).stdout, /rejected|^$/)

    await moveTo('other')
    assert.equal(await rowCount(), 3_000)
    await addRows()
    await home.violin('save', 'db')
    await other.killAll()
    await sleep(outageMs)
    await home.violin('migrate', 'db/pg', '--to', 'home')
    assert.equal(await rowCount(), 4_000)
    await other.startDaemon()
    await mesh.waitUntilConverged()
  })
