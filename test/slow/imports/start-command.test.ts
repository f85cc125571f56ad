/** The `cmd` of containerlab nodes whose image is missing. */
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { writeFiles } from '../../daemon/up.ts'
import { giveRouterImage } from '../../images/router-image.ts'
import { exec, meshOf, remove, succeeded, until } from '../../support/world.ts'

const mesh = await meshOf('p1')
after(() => mesh[Symbol.asyncDispose]())
const home = mesh.host('p1')
await giveRouterImage(home.folder)

const lab = writeFiles(join(home.folder, '..', 'lab'), {
  'net.clab.yml': `name: net
topology:
  defaults: { kind: linux, image: missing:1 }
  nodes:
    client: { cmd: bash /setup.sh, binds: [setup.sh:/setup.sh] }
    server: { cmd: iperf3 -s, exec: [ip address add 10.0.0.2/24 dev eth1] }
    broken: { cmd: sh -c 'exit 3' }
  links: [endpoints: [client:eth1, server:eth1]]
`,
  'setup.sh': 'echo configuring\nip address add 10.0.0.1/24 dev eth1\n'
})

for (const driver of ['netns', 'uml'])
  test(`${driver}: a script runs, a server keeps running, and a failure is a warning`, async () => {
    const { stderr } = succeeded(await home.runViolin(['apply', lab, '--driver', driver, '--pull', 'never']))
    assert.doesNotMatch(stderr, /does not run/)
    assert.match(stderr, /broken.*a command ended with status 3/)
    const transfer = () => exec(home, 'net/client', 'iperf3', '-c', '10.0.0.2', '-n', '1K')
    await until('a transfer', transfer, ({ status }) => status === 0)
    assert.equal((await home.violin('logs', 'net/client')).trim(), 'configuring')
    await remove(home, 'net')
  })
