/** Compiles a user's program against the declarations in dist/. */
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { mkdirSync, mkdtempDisposableSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { test } from 'node:test'

const root = resolve(import.meta.dirname, '../..')
const program = `
import { connect, ViolinError } from 'violin'

await using host = await connect()
await using net = await host.apply({ name: 'n', lans: { l: {} }, routers: { r: { nics: ['l'], routing: 'ospf' } } })
const status: number = (await net.exec('r', ['true'], { stdout: process.stdout })).status
for await (const row of host.api.drain({ off: true, timeoutMs: status })) if (row.kind === 'done') row.text.trim()
// @ts-expect-error
await host.apply({ name: 'n', hosts: { a: { lna: 'l' } } })
// @ts-expect-error
await net.setLink('r', { dealy: '1ms' })
// @ts-expect-error
await net.check({ up: { reachable: 'r' } })
// @ts-expect-error
void ((await net.show()).state === 'off')
// @ts-expect-error
new ViolinError('no-such-code', '', '')
`

test('a strict project accepts the declarations, and they reject mistakes', () => {
  using project = mkdtempDisposableSync(join(tmpdir(), 'violin-types-'))
  mkdirSync(join(project.path, 'node_modules'))
  symlinkSync(root, join(project.path, 'node_modules/violin'))
  writeFileSync(join(project.path, 'main.mts'), program)
  const tsc = join(root, 'node_modules/typescript/bin/tsc')
  const flags = ['--strict', '--noEmit', '--module', 'nodenext']
  const { status, stdout } = spawnSync(process.execPath, [tsc, ...flags, 'main.mts'], {
    cwd: project.path,
    encoding: 'utf8'
  })
  assert.deepEqual({ status, stdout }, { status: 0, stdout: '' })
})
