import assert from 'node:assert/strict'
import { mkdtempDisposableSync, symlinkSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import type { Service } from '#api/contract.ts'
import { chooseFolderForms } from '#api/folder-forms.ts'
import { readRequest } from '#client/lifecycle/source.ts'
import { writeFiles } from '../daemon/up.ts'

test('a folder that runs as single files becomes an archive only when it has changed', async () => {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'violin-forms-'))
  writeFiles(folder.path, {
    'net.violin.yaml': '{ name: net, lans: { l: {} }, hosts: { a: { lan: l, shared: { /data: data } } } }',
    'data/page': 'welcome'
  })
  symlinkSync('page', join(folder.path, 'data/link'))
  const { topology } = await readRequest({} as Service, folder.path, {})
  const sendsArchive = async (content: string): Promise<boolean> => {
    const files = ['/link', '/page'].map((path) => ({ path, mode: 0o644, data: Buffer.from(content) }))
    const running = { entities: [{ shared: [{ path: '/data', source: 'data', files }] }] }
    const service = { topology: () => Promise.resolve(running) }
    const chosen = await chooseFolderForms(service as unknown as Service, topology)
    return chosen.entities[0]?.shared?.[0]?.archive !== undefined
  }
  assert.equal(await sendsArchive('welcome'), false)
  assert.equal(await sendsArchive('another text'), true)
})
