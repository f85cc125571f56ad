/** A slice of release 0.6.0 runs Click and the health checks of its labs under an upgraded daemon. */
import assert from 'node:assert/strict'
import { chmodSync } from 'node:fs'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { violinProgram } from '#test-mesh/host.ts'
import { Lab } from '#test-mesh/lab.ts'
import { writeFiles } from '../../daemon/up.ts'
import { inside, nearMs, refused, show, succeeded, until } from '../../support/world.ts'
import { unpackRelease } from './release.ts'

const release = unpackRelease()
const lab = await Lab.create([{ name: 'home', delayMs: nearMs }])
after(async () => {
  await lab[Symbol.asyncDispose]()
  release[Symbol.dispose]()
})
const home = lab.host('home')
home.program = release.program
await lab.foundMesh()

function up(file: string, content: object, ...flags: string[]) {
  const click = '#!/bin/sh\necho $$ >>/run/ids; exec sleep 999\n'
  const folder = writeFiles(join(home.folder, '..', 'files'), { click, [file]: JSON.stringify(content) })
  chmodSync(join(folder, 'click'), 0o755)
  return home.runViolin(['up', join(folder, file), '--pull', 'never', '--yes', ...flags])
}

const upNet = (routers: object) =>
  up('net.yaml', { name: 'net', driver: 'netns', lans: { l: {} }, hosts: { a: { lan: 'l' } }, routers })

function upChecked(word: string, ...flags: string[]) {
  const a = {
    kind: 'linux',
    healthcheck: { test: ['CMD', 'true'] },
    stages: { healthy: { exec: [{ command: `touch /${word}` }] } }
  }
  const content = { name: 'checked', topology: { nodes: { a } } }
  return up('checked.clab.yml', content, '--driver', 'netns', ...flags)
}

succeeded(await upNet({}))
succeeded(await upChecked('first'))
await home.stopDaemon()
home.program = violinProgram()
await home.startDaemon()

test('the former slice starts and restarts the program of `click:`', async () => {
  const click = { program: '/click', config: 'click' }
  succeeded(await upNet({ r: { lan: 'l', image: 'tiny', files: { '/click': 'click' }, click } }))
  assert.notEqual((await show(home, 'net')).olderSlices, undefined)
  await inside(home, 'net/r', 'sh', '-c', 'kill $(cat /run/ids)')
  const read = () => inside(home, 'net/r', 'cat', '/run/ids')
  await until('a second start', read, (ids) => ids.includes('\n'))
})

test('a node with a health check keeps running, and its edit needs the new slice', async () => {
  assert.match(succeeded(await upChecked('first')).stderr, /nothing to change/)
  refused(await upChecked('second'), /still runs with release 0\.6\.0.*`healthcheck`.*--update/)
  succeeded(await upChecked('second', '--update'))
  await inside(home, 'checked/a', 'test', '-e', '/second')
})
