/** Tests `violin doctor`, and hosts that lack a device or a feature. Faults exist only in private mount namespaces. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { existsSync, globSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, test } from 'node:test'
import type { Check, NetworkRow } from '#api/results.ts'
import { findProcess } from '#process/process-id.ts'
import { readJail } from '#daemon/slices/start.ts'
import type { LabHost } from '#test-mesh/host.ts'
import { groupsNamed } from '#process/confinement/control-groups.ts'
import { programPath } from '#process/programs.ts'
import { apply, inside, meshOf, refused, until } from '../../support/world.ts'

const lab = await meshOf('h1', 'h2')
after(() => lab[Symbol.asyncDispose]())
const [h1, h2] = lab.hosts as [LabHost, LabHost]

const withoutTun = 'mount -t tmpfs none /dev/net'
const oneMachine = (host: string): string =>
  `name: on-${host}\ndriver: netns\nlans: { lan: { subnet: 10.9.0.0/24 } }\nhosts: { a: { lan: lan, on: ${host} } }\n`

/** Returns the command that runs `violin` after a script has changed the mounts. */
function withFault(fault: string, host: LabHost, ...args: readonly string[]): string[] {
  return ['unshare', '--mount', 'sh', '-ec', `${fault}; exec "$@"`, 'sh', ...host.violinArgv(...args)]
}

/** Returns a command that replaces a program by a script. */
function replaced(program: 'nft' | 'nice' | 'setpriv', script: string): string {
  const path = join(h2.folder, `fake-${program}`)
  writeFileSync(path, `#!/usr/bin/busybox sh\n${script}\n`, { mode: 0o755 })
  return `mount --bind ${path} ${programPath(program)}`
}

/** Returns the exit status, and a function that describes one check. */
async function doctor(
  fault: string,
  ...args: readonly string[]
): Promise<[number | null, (name: string) => string]> {
  const { status, stdout } = await h1.run(withFault(fault, h1, 'doctor', '--json', ...args))
  const { checks } = JSON.parse(stdout) as { checks: readonly Check[] }
  const describe = ({ ok, limited, detail, remedy }: Check): string =>
    `${limited === true ? 'limited' : ok ? 'ok' : 'failed'}: ${detail}; ${remedy}`
  return [
    status,
    (name) =>
      checks
        .filter((check) => check.name === name)
        .map(describe)
        .join('\n')
  ]
}

/** Starts `doctor`; resolves when its slice runs, with a function that returns what is left of the trial. */
async function startTrial(): Promise<{ child: ReturnType<LabHost['spawn']>; left: () => string[] }> {
  const child = h1.spawn(h1.violinArgv('doctor'))
  const records = async (): Promise<string[]> => globSync('_*/*/jail.json', { cwd: h1.folder })
  const [record = ''] = await until('a trial', records, (found) => found.length > 0)
  const jail = await readJail(join(h1.folder, record, '..'))
  assert.ok(jail !== null)
  const left = (): string[] => [
    ...readdirSync(h1.folder).filter((name) => name.startsWith('_')),
    ...groupsNamed(`violin-doctor${record.slice(1, 6)}`),
    ...(findProcess(jail.pid) === null ? [] : ['the slice'])
  ]
  return { child, left }
}

test('boots a machine of each driver beside a running VIOLIN', async () => {
  await apply(h1, oneMachine('h1'))
  await inside(h1, 'on-h1/a', 'touch', '/tmp/mark')
  const files = readdirSync(h1.folder)
  const [status, check] = await doctor('true')
  for (const name of ['identity', 'settings', 'slice', 'uml driver', 'netns driver', 'vLAN', 'networks'])
    assert.match(check(name), /^ok: /, name)
  assert.match(check('netns users'), /^ok: /)
  assert.match(
    check('qemu driver'),
    /^limited: a machine ran a boot sector .*software emulation \(VIOLIN_ACCEL=tcg\)/
  )
  assert.equal(status, 0)
  assert.deepEqual(readdirSync(h1.folder), files)
  await inside(h1, 'on-h1/a', 'test', '-e', '/tmp/mark')
})

test('leaves nothing behind after Ctrl-C', async () => {
  const { child, left } = await startTrial()
  child.kill('SIGINT')
  assert.deepEqual(await once(child, 'exit'), [130, null])
  assert.deepEqual(left(), [])
})

test('removes the trial of a killed doctor, and names why a slice does not start', async () => {
  const { child, left } = await startTrial()
  const [owner = ''] = globSync(join(h1.folder, '_*/violin-doctor.json'))
  process.kill((JSON.parse(readFileSync(owner, 'utf8')) as { pid: number }).pid, 'SIGKILL')
  await once(child, 'exit')
  assert.ok(left().includes('the slice'))
  const [status, check] = await doctor(replaced('setpriv', 'echo libnode.so.147 is missing >&2; exit 127'))
  assert.match(check('slice'), /^failed: .*libnode\.so\.147 is missing/)
  assert.match(check('uml driver'), /^limited: not tried/)
  assert.equal(status, 1)
  assert.deepEqual(left(), [])
})

test('names each fault: lost keys, wrong settings, no TUN device, a kernel that panics', async () => {
  const dir = join(h1.folder, 'bad')
  mkdirSync(join(dir, 'identity'), { recursive: true })
  for (const name of ['host.json', 'host.key']) writeFileSync(join(dir, 'identity', name), '')
  writeFileSync(join(dir, 'settings.json'), '{ "vms": "many" }')
  const panic = replaced('nice', 'echo "Kernel panic - not syncing: ptrace set fp regs failed"; exit 1')
  const [status, check] = await doctor(`${withoutTun}; ${panic}`, '--dir', dir)
  assert.match(check('identity'), /^failed: the keys .* are lost/)
  assert.match(check('settings'), /^failed: .*vms/)
  assert.match(check('netns driver'), /^failed: \/dev\/net\/tun .*; modprobe tun/)
  assert.match(check('uml driver'), /^failed: .*ptrace set fp regs failed/)
  assert.match(check('qemu driver'), /^failed: it ended with status 1/)
  assert.equal(status, 1)
})

test(
  'machines run without the memory controller',
  { skip: !existsSync('/sys/fs/cgroup/memory') },
  async () => {
    const [status, check] = await doctor('umount /sys/fs/cgroup/memory')
    assert.match(check('limits'), /^limited: memory is not limited: [^\n]*$/)
    assert.match(check('vLAN'), /^ok: /)
    assert.equal(status, 0)
  }
)

test('a host without the TUN device, or whose kernel rejects rules, names the cause', async (context) => {
  await h2.stopDaemon()
  const hostsFile = join(h2.folder, 'hosts')
  writeFileSync(hostsFile, '')
  writeFileSync(join(h2.folder, 'settings.json'), JSON.stringify({ hostsFile }))
  const rejects = replaced(
    'nft',
    'read -r line; printf "Error: "; sleep 0.2; echo Operation not supported; cat >/dev/null'
  )
  const daemon = h2.spawn(withFault(`${withoutTun}; ${rejects}`, h2, 'daemon'))
  context.after(async () => {
    if (daemon.kill()) await once(daemon, 'exit')
  })
  await once(daemon.stdout as NodeJS.ReadableStream, 'data')
  const cause = /\/dev\/net\/tun cannot be opened; (on h2: )?modprobe tun/
  refused(await h2.runViolin(['network', 'create', 'home']), cause)
  const plan = () => h1.runViolin(['plan', '-'], { input: oneMachine('h2') })
  await until('the cause on another host', plan, ({ stderr }) => cause.test(stderr))
  // As after `modprobe tun`: the daemon needs no restart.
  await h2.run(['nsenter', `--mount=/proc/${daemon.pid}/ns/mnt`, 'mknod', '/dev/net/tun', 'c', '10', '200'])
  refused(await h2.runViolin(['network', 'create', 'home']), /Operation not supported/)
  const [home] = (await h2.json('network', 'list')) as NetworkRow[]
  assert.match(home?.detached ?? '', /Operation not supported/)
  assert.match(await h2.violin('network', 'list'), /not attached to home: .*Operation not supported/)
  assert.doesNotMatch(readFileSync(hostsFile, 'utf8'), /home\.violin/)
})

test('doctor fails on a port that another daemon has, and on an address of another machine', async () => {
  const dir = join(h1.folder, 'other')
  const problemWith = async (...listen: string[]): Promise<string> => {
    rmSync(dir, { recursive: true, force: true })
    await h1.violin('init', '--dir', dir, '--name', 'other', ...listen)
    // A killed daemon leaves this file.
    writeFileSync(join(dir, 'api.sock'), '')
    const { stdout } = await h1.runViolin(['doctor', '--dir', dir, '--json'])
    const { ok, detail } = (JSON.parse(stdout) as { checks: Check[] }).checks.find(
      ({ name }) => name === 'mesh port'
    ) as Check
    return ok ? '' : detail
  }
  assert.match(await problemWith(), /4780 is in use$/)
  assert.match(
    await problemWith('--listen', '/ip4/44.1.2.9/tcp/5000'),
    /5000 is not an address of this host$/
  )
})
