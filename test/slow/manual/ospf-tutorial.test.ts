/** Types the commands of docs/tutorials/ospf-lab.md. readme.test.ts follows the first tutorial. */
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { test } from 'node:test'
import { giveRouterImage } from '../../images/router-image.ts'
import { meshOf, succeeded, until } from '../../support/world.ts'

const root = resolve(import.meta.dirname, '../../..')
const page = readFileSync(join(root, 'docs/tutorials/ospf-lab.md'), 'utf8')

test('the commands of the OSPF tutorial succeed, and the traffic avoids the link that is cut', async () => {
  await using lab = await meshOf('reader')
  const reader = lab.host('reader')
  const env = { PATH: `${join(root, 'bin')}:${process.env['PATH'] ?? ''}`, VIOLIN_DIR: reader.folder }
  const type = async (command: string): Promise<string> =>
    succeeded(await reader.run(['sh', '-c', command], { cwd: root, env, timeoutMs: 120_000 })).stdout
  const commands = Array.from(page.matchAll(/^\$ (.*)$/gm), ([, line = '']) => line)
  // Hosts of a lab have no Internet, so `up` cannot build the image.
  await giveRouterImage(reader.folder)
  const afterCut = commands.indexOf('violin link down ospf/r:eth1') + 1
  assert.ok(afterCut > 0)
  const takesBottom = (hops: string): boolean => /2 +10\.4\.0\.2.*\n +3 +10\.2\.0\.1/.test(hops)
  for (const [index, command] of commands.entries())
    if (index === afterCut) await until('the other link', () => type(command), takesBottom, 120_000)
    else await type(command)
  assert.deepEqual(await reader.json('list'), [])
})
