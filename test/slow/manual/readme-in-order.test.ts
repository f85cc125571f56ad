/** Types the README's commands from top to bottom on the same two computers. The demo and the packages have their own tests. */
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { test } from 'node:test'
import type { LabHost } from '#test-mesh/host.ts'
import { emptyHosts } from '../../support/joining.ts'
import { succeeded } from '../../support/world.ts'

const root = resolve(import.meta.dirname, '../../..')
const readme = readFileSync(join(root, 'README.md'), 'utf8')
const blocks = readme.matchAll(/^```(sh|console)\n(.*?)^```$/gms)

/** Runs commands on a computer with this name, whose /etc/hosts is the file that its daemon writes. */
async function type(host: LabHost, name: string, commands: string): Promise<string> {
  const hostsFile = join(host.folder, 'hosts')
  const script = [
    `hostname ${name}`,
    // The README's `ping` runs until Ctrl-C.
    `ping() { mount --bind ${hostsFile} /etc/hosts; command ping -c 1 -w 20 "$@"; }`,
    commands
  ].join('\n')
  const env = { PATH: `${join(root, 'bin')}:${process.env['PATH'] ?? ''}` }
  const argv = ['unshare', '--uts', '--mount', 'bash', '-exc', script]
  return succeeded(await host.run(argv, { cwd: root, env })).stdout
}

test('the sections of the README work in their order on two computers', async () => {
  await using lab = await emptyHosts(2)
  const computers = new Map([
    ['office', lab.host('h1')],
    ['laptop', lab.host('h2')]
  ])
  let token = ''
  let printed = ''
  for (const [, kind, text = ''] of blocks) {
    if (kind === 'sh') for (const [name, host] of computers) await type(host, name, text)
    for (const [, name = '', command = ''] of text.matchAll(/^(\w+)\$ (.*)$/gm)) {
      printed = await type(computers.get(name) ?? assert.fail(name), name, command.replace('TOKEN', token))
      token = /violin1-\S+/.exec(printed)?.[0] ?? token
    }
  }
  assert.match(printed, /^PING office.* 1 received/s)
})
