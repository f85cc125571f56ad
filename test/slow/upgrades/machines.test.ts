/** Machines that keep running while the daemon of their host is upgraded from an earlier release. */
import assert from 'node:assert/strict'
import { cpSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { test } from 'node:test'
import { oldestPeer } from '#core/spec/capabilities.ts'
import { RunningPing } from '#test-mesh/gap.ts'
import { violinProgram } from '#test-mesh/host.ts'
import { Lab } from '#test-mesh/lab.ts'
import { inside, jails, nearMs, show, succeeded, until } from '../../support/world.ts'
import { giveRouterImage } from '../../images/router-image.ts'
import { unpackRelease } from './release.ts'

/** The router runs all services whose generated text can differ between the releases. */
const topology = `
name: net
lans:
  inside: { subnet: 10.0.1.0/24, dhcp: r, dns: r }
  outside: { subnet: 10.0.2.0/24 }
routers:
  r:
    { image: router, driver: netns, on: h1, routing: ospf, nat: outside, firewall: rules.nft,
      nics: [{ lan: inside, ip: 10.0.1.1 }, { lan: outside, ip: 10.0.2.1 }] }
hosts:
  a: { lan: inside, on: h1, ip: 10.0.1.2 }
  b: { lan: outside, on: h2, ip: 10.0.2.2 }
  texts:
    { lan: inside, on: h1, driver: netns, env: { FLAG: True, RATE: 0.50 }, run: dos.txt,
      files: { /srv/reply: dos.txt, /etc/motd: dos.txt } }
`

test(`an upgraded daemon adopts the machines of release ${oldestPeer} without a restart`, async () => {
  await using stack = new AsyncDisposableStack()
  const release = stack.use(unpackRelease())
  const work = mkdtempSync(join(tmpdir(), 'violin-upgrade-'))
  stack.defer(() => rmSync(work, { recursive: true, force: true }))
  const lab = stack.use(await Lab.create(['h1', 'h2'].map((name) => ({ name, delayMs: nearMs }))))
  const h1 = lab.host('h1')
  const h2 = lab.host('h2')
  h1.program = release.program
  // The upgrade of h1 must not replace the command of h2.
  h2.program = stack.use(unpackRelease()).program
  await lab.foundMesh()
  await giveRouterImage(h1.folder)
  writeFileSync(
    join(work, 'rules.nft'),
    'table inet filter {\n  chain forward { type filter hook forward priority 0;\n  }\n}\n'
  )
  writeFileSync(join(work, 'dos.txt'), '# one\r\n')
  const apply = async (text: string): Promise<string> => {
    writeFileSync(join(work, 'net.violin.yaml'), text)
    return succeeded(await h1.runViolin(['apply'], { cwd: work })).stderr
  }
  await apply(topology)
  const daemons = (): Promise<string> => inside(h1, 'net/r', 'pidof', 'zebra', 'ospfd', 'dnsmasq')
  const machines = jails(h1)
  const services = await daemons()
  const pinging = new RunningPing(h2, 'net/b', '10.0.1.2')
  await pinging.waitForReplies(50)

  await h1.stopDaemon()
  // In place, as people upgrade: the slices that run see the new files.
  cpSync(dirname(violinProgram()), dirname(release.program), { recursive: true })
  await h1.startDaemon()
  const isAdopted = await until(
    'the state of the adopted machines',
    () => show(h1, 'net'),
    ({ state, stale }) => state === 'running' && stale.length === 0
  )
  assert.equal(isAdopted.state, 'running')
  const unchanged = await apply(topology)
  assert.match(unchanged, /net: nothing to change$/m)
  assert.doesNotMatch(unchanged, /kept from an earlier release/)
  // A new version of the record is also compared with the running machines.
  await apply(`${topology}  c: { lan: inside, on: h2 }\n`)

  const { lost, gapMs } = await pinging.finish()
  assert.equal(lost, 0, `${lost} pings lost, ${gapMs} ms of silence`)
  assert.deepEqual(jails(h1), machines)
  assert.equal(await daemons(), services)

  // Its slice is still of the old release.
  await h1.violin('restart', 'net/a')
  await inside(h2, 'net/b', 'ping', '-c', '3', '-W', '5', '10.0.1.2')

  const values = await inside(h1, 'net/texts', 'sh', '-c', 'cat /srv/reply /etc/motd; echo $FLAG $RATE')
  assert.equal(values, '# one\r\n# one\nTrue 0.50')
})
