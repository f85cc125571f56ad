/** One host on a computer that permits namespaces. A mount hides bubblewrap at first. */
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { realpathSync } from 'node:fs'
import { after, test } from 'node:test'
import { busyboxPath } from '#process/guest-system.ts'
import { programPath } from '#process/programs.ts'
import { until } from '../../support/until.ts'
import { Host, topology, unprivilegedProcesses } from './host.ts'

assert.equal(process.pid, 1, 'start it by `npm test -- test/smoke/without-jail`')
const bwrap = realpathSync(programPath('bwrap'))
execFileSync(busyboxPath, ['mount', '--bind', '/dev/null', bwrap])
// The user of a jail runs this file.
execFileSync('chmod', ['go+rx', 'node'])
const host = new Host('a', 'init')
const hasJail = (): boolean => unprivilegedProcesses().some(({ command }) => command.includes('bwrap'))
// Control groups would outlast the namespaces.
after(() => ['before', 'later'].forEach((name) => host.try('down', name, '--yes')))

test('the warning advises to install bubblewrap', () => {
  host.run('settings', 'set', 'withoutJail', 'true')
  assert.match(host.run('up', topology('before', { x: {} })), /without a jail.*for jails: .* bubblewrap/)
  assert.ok(!hasJail())
})

test('a new VIOLIN gets a jail despite the setting, and its machine has the same memory', async () => {
  execFileSync(busyboxPath, ['umount', bwrap])
  await until(
    'another remedy',
    () => host.run('status'),
    (text) => text.includes('can now create them')
  )
  assert.doesNotMatch(host.run('up', topology('later', { x: {} })), /without a jail/)
  assert.ok(hasJail())
  const [before = 0, later = 0] = ['before', 'later'].map((name) =>
    Number(host.exec(`${name}/x`, "awk '/MemTotal/ { print $2 }' /proc/meminfo"))
  )
  assert.ok(Math.abs(before - later) < 512, `${before} and ${later} KiB`)
})

test('the warning ends with the last VIOLIN that has no jail', () => {
  assert.match(host.run('up', 'before.yaml'), /without a jail/)
  host.run('down', 'before', '--yes')
  assert.doesNotMatch(host.run('status'), /without a jail/)
})
