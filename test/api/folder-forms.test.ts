import assert from 'node:assert/strict'
import { mkdtempDisposableSync, symlinkSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import type { Service } from '#api/contract.ts'
import { chooseFolderForms } from '#api/folder-forms.ts'
import { readRequest } from '#client/lifecycle/source.ts'
import { writeFiles } from '../daemon/up.ts'

test('`--update` replaces the copies of links only after the upgrade, because that restarts machines', async () => {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'violin-forms-'))
  writeFiles(folder.path, {
    'net.violin.yaml': '{ name: net, lans: { l: {} }, hosts: { a: { lan: l, shared: { /data: data } } } }',
    'data/page': 'welcome'
  })
  symlinkSync('page', join(folder.path, 'data/link'))
  const { topology } = await readRequest({} as Service, folder.path, {})
  const files = ['/link', '/page'].map((path) => ({ path, mode: 0o644, data: Buffer.from('welcome') }))
  const running = { entities: [{ shared: [{ path: '/data', source: 'data', files }] }] }
  const sendsLinks = async (shown: object): Promise<boolean> => {
    const service = { topology: () => Promise.resolve(running), show: () => Promise.resolve(shown) }
    const chosen = await chooseFolderForms(service as unknown as Service, topology, true)
    return chosen.topology.entities[0]?.shared?.[0]?.archive !== undefined
  }
  assert.equal(await sendsLinks({ olderSlices: ['home'] }), false)
  assert.equal(await sendsLinks({}), true)
})
