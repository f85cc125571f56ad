import assert from 'node:assert/strict'
import { mkdir, readFile, rm, stat, writeFile } from 'node:fs/promises'
import { join as joinPath } from 'node:path'
import { test } from 'node:test'
import { ViolinError } from '#core/base/errors.ts'
import type { PublicKey, ViolinId } from '#core/base/ids.ts'
import { Settings } from '#daemon/local/settings.ts'
import { collect, meshOf, oneLan, startHost, type TestHost, until } from '../../daemon/hosts.ts'
import { machinesStoppedBy } from '#daemon/share/owner-policy.ts'
import { scratchFolder } from '../../support/scratch-folder.ts'

type Three = [TestHost, TestHost, TestHost]

function refusal(code: string): (error: unknown) => boolean {
  return (error) => error instanceof ViolinError && error.code === code
}

/** Returns the entities that a host's fake slice of a VIOLIN runs. */
function entitiesOf(host: TestHost, violin: string): readonly string[] {
  return host.slices.specs.get(violin as ViolinId)?.entities.map(({ name }) => name) ?? []
}

/** Returns the reason for which an entity does not run on a host. */
function reason(host: TestHost, violin: string, entity: string): string {
  const entities = host.reconciler.violins.entities(violin as ViolinId)
  return entities.find(({ name }) => name === entity)?.reason ?? ''
}

test('blocking an owner stops its entities on this host, also after a restart, until it is unblocked', async () => {
  await using stack = new AsyncDisposableStack()
  const [owner, host] = (await meshOf(['princeton', 'purdue'], stack)) as [TestHost, TestHost]
  await collect(owner.topologies.apply(oneLan('net', ['princeton', 'purdue']), true, 20_000))
  const { id, ownerKey } = await owner.violins.show('net')
  assert.deepEqual(entitiesOf(host, id), ['vhost2'])
  await host.api.refuse({ owner: ownerKey, undo: false, everywhere: false })
  await host.reconciled(() => reason(host, id, 'vhost2').startsWith('refused: '))
  await host.reconciled(() => entitiesOf(host, id).length === 0)
  assert.equal(host.slices.specs.has(id as ViolinId), false, 'no empty slice remains')
  const shown = (await owner.violins.show('net')).entities[1]
  assert.deepEqual([shown?.state, shown?.reason], ['refused', 'the operator of this host blocks its owner'])
  // The owner is still blocked after a restart.
  await host.close()
  const again = await startHost(host.dir)
  stack.defer(() => again.close())
  await again.reconciled(() => again.reconciler.violins.get(id as ViolinId)?.part != null)
  assert.equal(again.slices.specs.has(id as ViolinId), false)
  assert.match(reason(again, id, 'vhost2'), /^refused: /)
  await again.api.refuse({ owner: ownerKey, undo: true, everywhere: false })
  await again.reconciled(() => entitiesOf(again, id).length === 1)
})

test('an admin can revoke an owner key below it, which ends its VIOLINs and keeps its host', async () => {
  await using stack = new AsyncDisposableStack()
  const [founder, owner, host] = (await meshOf(['princeton', 'purdue', 'washington'], stack)) as Three
  await collect(owner.topologies.apply(oneLan('net', ['princeton', 'washington']), true, 20_000))
  const { id, ownerKey } = await owner.violins.show('net')
  const everywhere = { owner: 'net', undo: false, everywhere: true }
  await assert.rejects(host.api.refuse(everywhere), refusal('refused'))
  await founder.api.refuse(everywhere)
  await host.reconciled(() => !host.slices.specs.has(id as ViolinId))
  await founder.reconciled(() => !founder.slices.specs.has(id as ViolinId))
  await until([owner], () => !owner.records.view.violins.has(id as ViolinId))
  assert.equal(founder.records.view.members.size, 3)
  // The owner learns who revoked its key, and that it is permanent: from a warning and from each attempt.
  const revokedMessage = /^this host's owner key was revoked by princeton on /
  for (const attempt of [
    () => owner.topologies.plan(oneLan('other', ['washington'])),
    () => collect(owner.topologies.apply(oneLan('other', ['washington']), false, 5_000))
  ])
    await assert.rejects(attempt(), (error) => {
      assert.ok(error instanceof ViolinError)
      assert.equal(error.code, 'revoked')
      assert.match(error.message, revokedMessage)
      assert.match(error.remedy, /a revocation is permanent: .* new invite/)
      return true
    })
  assert.deepEqual(
    owner.warnings.map((text) => revokedMessage.test(text)),
    [true]
  )
  const again = await founder.api.refuse({ ...everywhere, owner: ownerKey })
  assert.match(again.text, /is already revoked/)
  await assert.rejects(
    founder.api.refuse({ ...everywhere, owner: 'ab'.repeat(32) }),
    refusal('unknown-violin')
  )
})

test('an owner key can be revoked by the name of its host, before and after its first VIOLIN', async () => {
  await using stack = new AsyncDisposableStack()
  const [founder, owner, other] = (await meshOf(['princeton', 'purdue', 'washington'], stack)) as Three
  await collect(other.topologies.apply(oneLan('net', ['princeton', 'washington']), true, 20_000))
  const { id } = await other.violins.show('net')
  const everywhere = { undo: false, everywhere: true }
  await founder.api.refuse({ ...everywhere, owner: 'washington' })
  await founder.reconciled(() => !founder.slices.specs.has(id as ViolinId))
  // This owner has no records yet; its key is revoked in whatever chain it shows later.
  await assert.rejects(
    other.api.refuse({ ...everywhere, owner: 'purdue' }),
    (error) => error instanceof ViolinError && /the owner of purdue/.test(error.message)
  )
  const { text } = await founder.api.refuse({ ...everywhere, owner: 'purdue' })
  assert.match(text, /the owner of purdue \([0-9a-f]{64}\): this host knows none of its VIOLINs/)
  await until([owner], () => owner.warnings.length > 0)
  await assert.rejects(
    collect(owner.topologies.apply(oneLan('late', ['purdue']), false, 5_000)),
    refusal('revoked')
  )
})

test('an owner can be unblocked by any of its names, and a needless request is reported', async () => {
  await using stack = new AsyncDisposableStack()
  const [owner, host] = (await meshOf(['princeton', 'purdue'], stack)) as [TestHost, TestHost]
  await collect(owner.topologies.apply(oneLan('alpha', ['princeton', 'purdue']), true, 20_000))
  const { id, ownerKey } = await owner.violins.show('alpha')
  const names = ['princeton', owner.host.identity.id, ownerKey, 'alpha']
  for (const [index, name] of names.entries()) {
    const back = names[(index + 1) % names.length] as string
    await host.api.refuse({ owner: name, undo: false, everywhere: false })
    await host.reconciled(() => !host.slices.specs.has(id as ViolinId))
    const { text } = await host.api.refuse({ owner: back, undo: true, everywhere: false })
    assert.match(text, / is unblocked on this host$/)
    await host.reconciled(() => entitiesOf(host, id).length === 1)
    assert.deepEqual(host.settings.limits.refuse, [])
  }
  const nothing = await host.api.refuse({ owner: 'alpha', undo: true, everywhere: false })
  assert.equal(nothing.text, 'princeton was not blocked on this host')
})

test("a host cannot block its own operator's owner key under any name", async () => {
  await using stack = new AsyncDisposableStack()
  const [owner] = (await meshOf(['princeton'], stack)) as [TestHost]
  await collect(owner.topologies.apply(oneLan('alpha', ['princeton']), true, 20_000))
  const { ownerKey } = await owner.violins.show('alpha')
  for (const name of ['princeton', ownerKey, 'alpha'])
    for (const everywhere of [false, true])
      await assert.rejects(
        owner.api.refuse({ owner: name, undo: false, everywhere }),
        (error) => error instanceof ViolinError && /owner of this host/.test(error.message)
      )
})

test('a host applies changed settings, and keeps the former ones if the file is invalid', async () => {
  await using stack = new AsyncDisposableStack()
  const [host] = (await meshOf(['princeton'], stack)) as [TestHost]
  await collect(host.topologies.apply(oneLan('net', ['princeton']), true, 20_000))
  const { id } = await host.violins.show('net')
  const path = joinPath(host.dir, 'settings.json')
  await writeFile(path, '{"vms": 0}')
  await host.reloadSettings()
  await host.reconciled(() => /1 machines exceed the limit of 0/.test(reason(host, id, 'vhost1')))
  await host.reconciled(() => entitiesOf(host, id).length === 0)
  for (const wrong of ['{"vms": -1}', '{"vmz": 1}', '{', '{"refuse": ["x"]}', '{"jetways": ["out"]}']) {
    await writeFile(path, wrong)
    for (let round = 0; round < 3; round++) await host.reloadSettings()
    assert.equal(host.settings.limits.vms, 0)
  }
  const texts: string[] = []
  for await (const { kind, text } of host.eventLog.read(false)) if (kind === 'settings') texts.push(text)
  assert.equal(texts.filter((text) => text.includes('is not valid')).length, 5, texts.join('\n'))
})

test('rejects settings without valid JSON or file, with the place and the reason', async (t) => {
  const dir = scratchFolder(t)
  const path = joinPath(dir, 'settings.json')
  const readMessage = async (): Promise<string> => {
    const error: unknown = await Settings.load(dir, 4_096).catch((one: unknown) => one)
    assert.ok(error instanceof ViolinError && error.code === 'usage')
    return error.message.replace(path, 'FILE')
  }
  await writeFile(path, '{\n  "vms": 5,\n}')
  assert.equal(await readMessage(), 'FILE is not valid: line 2, column 11: JSON allows no comma before }')
  await writeFile(path, '{ "vms"\n: many }')
  assert.match(await readMessage(), /^FILE is not valid: line 2, column 3: JSON needs double quotes/)
  await writeFile(path, '{"vms": -1}')
  assert.match(await readMessage(), /^FILE is not valid: vms: must be at least 0$/)
  await writeFile(path, '{"adaptAfter": "5s"}')
  assert.match(await readMessage(), /^FILE is not valid: adaptAfter: write a time from 10s to 7d/)
  await rm(path)
  await mkdir(path)
  assert.equal(await readMessage(), 'FILE is not valid: it is a folder')
})

test('an empty or damaged settings file changes no limit and unblocks no owner, even after a restart', async (t) => {
  const dir = scratchFolder(t)
  const path = joinPath(dir, 'settings.json')
  const strict = { vms: 3, refuse: ['ab'.repeat(32)] }
  await writeFile(path, JSON.stringify(strict))
  const running = await Settings.load(dir, 4_096)
  for (const wrong of ['', ' \n', '{ "vms": 3', 'null', '\0\0\0\0']) {
    await writeFile(path, wrong)
    await assert.rejects(running.reload(), refusal('usage'))
    const restarted = await Settings.load(dir, 4_096)
    for (const { limits, notice } of [running, restarted]) {
      assert.deepEqual({ vms: limits.vms, refuse: limits.refuse }, strict)
      assert.match(notice ?? '', /the last valid settings stay in force/)
    }
    await assert.rejects(restarted.block('cd'.repeat(32) as PublicKey), refusal('usage'))
    assert.equal(await readFile(path, 'utf8'), wrong)
  }
  // A deleted file restores the defaults.
  await rm(path)
  assert.equal((await Settings.load(dir, 4_096)).limits.vms, 200)
  await writeFile(path, '')
  assert.equal((await Settings.load(dir, 4_096)).limits.vms, 200)
  await rm(joinPath(dir, 'settings.last-valid.json'))
  await assert.rejects(Settings.load(dir, 4_096), refusal('usage'))
})

test('reads settings in the encodings that editors use', async (t) => {
  const dir = scratchFolder(t)
  const text = '{ "vms": 3,\r\n "cpus": 1 }\r\n'
  const utf16 = Buffer.from(`\ufeff${text}`, 'utf16le')
  for (const bytes of [Buffer.from(text), Buffer.from(`\ufeff${text}`), utf16, Buffer.from(utf16).swap16()]) {
    await writeFile(joinPath(dir, 'settings.json'), bytes)
    const { limits, notice } = await Settings.load(dir, 4_096)
    assert.deepEqual([limits.vms, limits.cpus, notice], [3, 1, null])
  }
})

test('blocking an owner keeps the other settings in the file, which only its user can read', async () => {
  await using stack = new AsyncDisposableStack()
  const [host] = (await meshOf(['princeton'], stack)) as [TestHost]
  const path = joinPath(host.dir, 'settings.json')
  await writeFile(path, '{"memoryMiB": 512}')
  const key = 'ab'.repeat(32)
  await host.api.refuse({ owner: key, undo: false, everywhere: false })
  await host.api.refuse({ owner: key, undo: false, everywhere: false })
  assert.deepEqual(JSON.parse(await readFile(path, 'utf8')), { memoryMiB: 512, refuse: [key] })
  assert.equal((await stat(path)).mode & 0o777, 0o600)
  const { limits } = await Settings.load(host.dir, 4_096)
  assert.deepEqual([limits.memoryMiB, limits.ownerMemoryMiB], [512, 128])
})

test('the machines that a lower limit would stop are those that it stops', async () => {
  await using stack = new AsyncDisposableStack()
  const [host] = (await meshOf(['princeton'], stack)) as [TestHost]
  await collect(host.topologies.apply(oneLan('net', ['princeton', 'princeton', 'princeton']), true, 20_000))
  const { id } = await host.violins.show('net')
  assert.deepEqual(machinesStoppedBy(host, { name: 'vms', value: '3' }), [])
  assert.deepEqual(machinesStoppedBy(host, { name: 'vms', value: '1' }), ['net/vhost2', 'net/vhost3'])
  await host.settings.set('vms', 1)
  host.reconciler.reconcile()
  await host.reconciled(() => entitiesOf(host, id).join() === 'vhost1')
  assert.deepEqual(machinesStoppedBy(host, { name: 'vms', value: '0' }), ['net/vhost1'])
})
