/** What the dashboard can read and write with `violin ui FILE`. */
import assert from 'node:assert/strict'
import { mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, test } from 'node:test'
import type { EditAnswers, EditRequest } from '#api/pages/dashboard.ts'
import { EditedFile } from '#web/ui/edited-file.ts'
import { serveDashboard } from '#web/ui/server.ts'
import { parseTopology } from '#topology/parse.ts'
import { createMemoryService } from '../../api/memory-service.ts'

const root = await mkdtemp(join(tmpdir(), 'violin-edited-'))
after(() => rm(root, { recursive: true, force: true }))
const text = 'name: net\nlans:\n  a: { subnet: 10.0.0.0/24 }\nhosts:\n  pc: { lan: a, run: start.sh }\n'

async function folderWith(files: Readonly<Record<string, string>>): Promise<string> {
  const folder = await mkdtemp(join(root, 'lab-'))
  for (const [name, content] of Object.entries(files)) await writeFile(join(folder, name), content)
  return folder
}

test('a save keeps the line ends, and of two from the same content only the first is written', async () => {
  const folder = await folderWith({
    'net.yaml': `\ufeff${text.replaceAll('\n', '\r\n')}`,
    'start.sh': 'true\n'
  })
  const file = new EditedFile(join(folder, 'net.yaml'))
  const { stamp, text: read } = file.read()
  assert.equal(read, text)
  const first = file.save('# one\n', stamp)
  const second = file.save('# two\n', stamp)
  await assert.rejects(second, /net.yaml changed on disk/)
  assert.equal(await readFile(file.path, 'utf8'), '# one\r\n')
  await file.save('# three\n', await first)
  assert.equal(file.nameIn('# three\n'), 'net')
  assert.deepEqual((await readdir(folder)).toSorted(), ['net.yaml', 'start.sh'])
})

test('a text can use only the files that the topology used at the start, also after a save', async () => {
  const folder = await folderWith({ 'net.yaml': text, 'start.sh': 'true\n', secret: 'x\n' })
  const file = new EditedFile(join(folder, 'net.yaml'))
  assert.equal(parseTopology(text, { file: 'net', ...file.access() }).entities[0]?.run, 'true\n')
  for (const other of ['run: secret', 'files: { /srv: . }'].map((word) =>
    text.replace('run: start.sh', word)
  )) {
    await file.save(other, file.read().stamp)
    assert.throws(() => parseTopology(other, { file: 'net', ...file.access() }), /did not use it when/)
  }
})

test('a text gets a file outside its folder only after a yes, also if a mistake hid that file', async () => {
  await writeFile(join(root, 'private'), 'x\n')
  const reading = text.replace('run: start.sh', 'files: { /x: ../private }')
  const open = async (content: string) =>
    new EditedFile(join(await folderWith({ 'net.yaml': content }), 'net.yaml'))
  const parse = (file: EditedFile) => parseTopology(reading, { file: 'net', ...file.access() })
  const file = await open(reading)
  assert.throws(() => parse(file), /did not use .*private when/)
  await file.permitOutside(() => Promise.resolve())
  assert.equal(parse(file).entities[0]?.files.length, 1)
  const mistaken = await open(reading.replace('pc:', '"not a name":'))
  await mistaken.permitOutside(() => assert.fail('nothing was read'))
  assert.throws(() => parse(mistaken), /did not use/)
})

test('a lab of another tool is not opened', async () => {
  const folder = await folderWith({ 'lab.conf': 'pc[0]=A\n' })
  assert.throws(() => new EditedFile(join(folder, 'lab.conf')), /is a lab of another tool/)
})

test('an example replaces neither a VIOLIN nor the text of the file', async () => {
  const service = createMemoryService()
  const file = new EditedFile(join(await folderWith({}), 'new.yaml'))
  await using dashboard = await serveDashboard({ service, api: '', port: 0, opened: () => undefined, file })
  const { origin, hash } = new URL(dashboard.address)
  const post = (path: string, body: string, key = ''): Promise<Response> =>
    fetch(`${origin}/${path}`, { method: 'POST', body, headers: { origin, authorization: `Bearer ${key}` } })
  const { key } = (await (await post('key', hash.slice(1))).json()) as { key: string }
  const edit = (action: string, request: Partial<EditRequest> = {}): Promise<Response> =>
    post(`topology/${action}`, JSON.stringify({ violin: '', text: '', ...request }), key)
  const start = async (): Promise<EditAnswers['start']> =>
    ((await (await edit('start')).json()) as { ok: EditAnswers['start'] }).ok
  const { text: example = '', file: target } = (await start()).examples[1]?.source ?? {}
  assert.equal((await edit('save', { text: example })).status, 409)
  assert.equal((await edit('save', { text: example, stamp: target?.stamp ?? '' })).status, 200)
  assert.equal(await readFile(file.path, 'utf8'), example)
  await (await edit('apply', { text: example })).text()
  const { examples, opened } = await start()
  assert.deepEqual(opened, { path: file.path, violin: (await service.list({}))[0]?.id })
  assert.match(examples[1]?.source.text ?? '', /^name: lan2\n/)
  assert.ok(examples.every(({ source }) => source.file === undefined))
})
