/** A lab's files in /etc/frr reach the FRR of the image `router`. */
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { writeFiles } from '../../daemon/up.ts'
import { giveRouterImage } from '../../images/router-image.ts'
import { frrLabs } from '../../importer/frr-samples.ts'
import { exec, inside, meshOf, remove, succeeded, until } from '../../support/world.ts'

const lab = await meshOf('p1')
after(() => lab[Symbol.asyncDispose]())
const home = lab.host('p1')
await giveRouterImage(home.folder)

async function untilShown(command: string, pattern: RegExp): Promise<void> {
  const ask = () => exec(home, 'pair/r2', 'vtysh', '-c', `show ${command}`)
  await until(command, ask, ({ stdout }) => pattern.test(stdout))
}

const cases = [...Object.keys(frrLabs).map((name) => [name, 'netns'] as const), ['files', 'uml'] as const]

for (const [name, driver] of cases)
  test(`a script, the daemons and the profile arrive: ${name}, ${driver}`, async (t) => {
    t.after(() => remove(home, 'pair'))
    const folder = writeFiles(join(home.folder, '..', name), frrLabs[name] ?? {})
    const flags = ['--name', 'pair', '--driver', driver, '--pull', 'never']
    const { stderr } = succeeded(await home.runViolin(['apply', folder, ...flags]))
    await inside(home, 'pair/r1', 'ip', 'link', 'show', 'br7')
    await untilShown('ip route bgp', /192\.0\.2\.1\/32/)
    assert.match(stderr, /r1 starts without these lines of \/etc\/frr\/daemons: pimd_options="-M snmp"$/m)
    const former = await inside(home, 'pair/r2', 'pidof', 'ospfd')
    await inside(home, 'pair/r2', 'sh', '-c', '/usr/lib/frr/frrinit.sh restart >/run/restart.log 2>&1')
    await untilShown('ip ospf neighbor', /192\.0\.2\.1/)
    await untilShown('ip route bgp', /192\.0\.2\.1\/32/)
    const pids = (await inside(home, 'pair/r2', 'pidof', 'ospfd')).split(' ')
    assert.ok(!pids.includes(former))
  })
