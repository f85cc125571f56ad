/** The pages of classes as a service of a real daemon. */
import assert from 'node:assert/strict'
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { ignoring } from '#core/base/errors.ts'
import type { Outcome } from '#test-mesh/host.ts'
import { selfSignedCertificate } from '#web/class/certificate.ts'
import { meshOf, succeeded, until } from '../../support/world.ts'

const lab = await meshOf('teacher')
after(() => lab[Symbol.asyncDispose]())
const host = lab.host('teacher')
const cwd = join(host.folder, '..')
const address = '192.0.2.7'
const run = (...args: string[]): Promise<Outcome> => host.runViolin(['class', ...args], { cwd })
const detach = (name: string, ...args: string[]): Promise<Outcome> =>
  run('serve', name, '--detach', '--address', address, ...args)
const changeAddress = async (verb: string): Promise<Outcome> =>
  succeeded(await host.run(['ip', 'address', verb, `${address}/32`, 'dev', 'lo']))
const tokens = new Map<string, string>()

/** Returns the answer to the teacher of a class; empty: nothing listens. */
async function ask(name: string, student: string = 'ada'): Promise<string> {
  const origin = `https://${address}:4787`
  const headers = ['-H', `origin: ${origin}`, '-H', `authorization: Bearer ${tokens.get(name)}`]
  return (
    await host.run([
      'curl',
      '-sk',
      '--noproxy',
      '*',
      ...headers,
      '-d',
      JSON.stringify({ student }),
      `${origin}/class/copy`
    ])
  ).stdout
}

const served = (name: string): Promise<string> =>
  until(
    `the pages of ${name}`,
    () => ask(name),
    (text) => text.includes(`"${name}-ada"`)
  )

function pidsOf(program: RegExp): number[] {
  return host
    .processes()
    .map(({ pid }) => pid)
    .filter((pid) =>
      program.test(ignoring(['ENOENT', 'ESRCH'], () => readFileSync(`/proc/${pid}/cmdline`, 'utf8')) ?? '')
    )
}

test('a server that cannot listen leaves nothing', async () => {
  writeFileSync(
    join(cwd, 'ex.yaml'),
    'name: ex\ndriver: netns\nlans: { l: { subnet: 10.0.0.0/24 } }\nhosts: { a: { lan: l } }\n'
  )
  for (const [name, roster] of [
    ['one', 'name\nAda\n'],
    ['two', 'name\nAda\nBob\n']
  ] as const) {
    writeFileSync(join(cwd, 'roster.csv'), roster)
    succeeded(await run('start', 'ex.yaml', 'roster.csv', '--name', name))
  }
  assert.match((await detach('one')).stderr, /cannot listen on 192.0.2.7:4787: address not available/)
  for (const file of ['pages.json', 'address']) assert.ok(!existsSync(join(host.folder, 'classes/one', file)))
  assert.deepEqual(pidsOf(/class-serv/), [])
})

test('two classes share a port, and a link opens only its own class', async () => {
  await changeAddress('add')
  for (const name of ['one', 'two']) {
    tokens.set(name, /#(\S+)/.exec(succeeded(await detach(name)).stdout)?.[1] ?? '')
    assert.match(await ask(name), new RegExp(`"${name}-ada"`))
  }
  assert.match(await ask('one', 'bob'), /does not open that copy/)
  writeFileSync(join(cwd, 'own.pem'), (await selfSignedCertificate(cwd, address, Date.now())).cert)
  assert.match(
    (await detach('two', '--cert', 'own.pem', '--key', 'own.pem')).stderr,
    /one is served on port 4787 with another/
  )
  assert.match(await ask('two', 'bob'), /"two-bob"/)
})

test('the pages return after a crash, end with their daemon, and wait for their address', async () => {
  process.kill(pidsOf(/class-service/)[0] ?? assert.fail(), 'SIGKILL')
  await served('one')
  await host.killDaemon()
  await until(
    'the end of the server',
    async () => pidsOf(/class-serv/),
    (pids) => pids.length === 0
  )
  await changeAddress('del')
  await host.startDaemon()
  await until(
    'the reason',
    () => host.violin('status'),
    (text) => text.includes('pages of two: cannot listen')
  )
  await changeAddress('add')
  await served('two')
})

test('--stop and the end of a class end only its pages', async () => {
  succeeded(await run('serve', 'two', '--stop'))
  assert.match(await ask('two'), /not valid/)
  assert.match(await ask('one'), /"one-ada"/)
  // A damaged file is replaced, and so is the server that it had started.
  writeFileSync(join(host.folder, 'classes/one/pages.json'), '{')
  succeeded(await detach('one', '--cert', 'own.pem', '--key', 'own.pem'))
  assert.match(await ask('one'), /"one-ada"/)
  succeeded(await run('end', 'one', '--yes'))
  assert.equal(await ask('one'), '')
})
