/** Tests `violin settings` without a daemon, and the messages about its file. */
import assert from 'node:assert/strict'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { describeJsonMistake } from '#core/base/json.ts'
import { checkSettings, settingFromText, settingsProblem } from '#daemon/local/settings-file.ts'
import { type Ended, refused, runViolin } from '../violin.ts'

const dir = mkdtempSync(join(tmpdir(), 'violin-settings-'))
after(() => rmSync(dir, { recursive: true }))
const file = join(dir, 'settings.json')
const settings = (...args: readonly string[]): Promise<Ended> =>
  runViolin(['--dir', dir, 'settings', ...args])

test('changes one setting, and keeps the others', async () => {
  writeFileSync(file, '{ "relay": false, "cpus": 2 }')
  assert.equal((await settings('set', 'vms', '40')).stdout, 'vms is 40\nit applies when the daemon starts\n')
  await settings('unset', 'cpus')
  assert.deepEqual(JSON.parse(readFileSync(file, 'utf8')), { relay: false, vms: 40 })
  assert.match((await settings()).stdout, /^vms +40 +file\nmemoryMiB +\d+ +default$/m)
})

test('leaves the file as it is after an invalid value, and if it has a mistake', async () => {
  writeFileSync(file, '{}')
  refused(await settings('set', 'vms', 'many'), 2, /^violin: vms: must be a number;/)
  assert.equal(readFileSync(file, 'utf8'), '{}')
  const commented = '{\n  // few\n  "vms": 4\n}'
  writeFileSync(file, commented)
  writeFileSync(join(dir, 'settings.last-valid.json'), '{}')
  for (const args of [['check'], ['set', 'vms', '5']])
    refused(await settings(...args), 2, /line 2, column 3: JSON allows no comments;/)
  assert.equal(readFileSync(file, 'utf8'), commented)
})

test('reads values as users type them', () => {
  const cases = [
    ['cpus', '1.5', 1.5],
    ['relay', 'false', false],
    ['adaptAfter', '1h', '1h'],
    ['publicImages', 'router, course', ['router', 'course']],
    ['publicImages', '123456789012', ['123456789012']],
    ['publicImages', '["a"]', ['a']],
    ['dnsServers', '127.0.0.1', ['127.0.0.1']],
    ['allow', 'a,b', ['a', 'b']],
    ['allow', 'null', null]
  ] as const
  for (const [name, text, value] of cases) assert.deepEqual(settingFromText(name, text), value)
})

test('names the mistake in a setting', () => {
  assert.equal(settingsProblem('vm', undefined), 'unknown setting vm (did you mean vms?)')
  assert.equal(settingsProblem('vms', 1.5), 'vms: must be a whole number')
  assert.equal(settingsProblem('keptMiB', 1), 'keptMiB: must be at least 16')
  assert.equal(settingsProblem('hostsFile', 'hosts'), 'hostsFile: must be an absolute path')
  assert.equal(checkSettings({ memoryMB: 1 }), 'unknown setting memoryMB (did you mean memoryMiB?)')
})

test('names the line and column of a mistake in JSON', () => {
  const cases = [
    ['{"a": "x // y",\r\n "b": [1,\r\n ]}', 'line 2, column 9: JSON allows no comma before ]'],
    ['# limits\n{}', 'line 1, column 1: JSON allows no comments'],
    ['{"a": 1} /* end */', 'line 1, column 10: JSON allows no comments'],
    ['{"a": 1\n "b": 2}', 'line 2, column 2: a comma or colon is missing before this'],
    ['{vms: 1}', 'line 1, column 2: JSON needs double quotes around names and texts'],
    ['{"a": "b\n}', 'line 1, column 9: the line ends inside a text'],
    ['{"a": 1\n', 'line 1, column 8: the text ends too early'],
    ['{"a": [true, null, -1.5e3]}', null]
  ] as const
  for (const [text, mistake] of cases) assert.equal(describeJsonMistake(text), mistake)
})
