/** The first rule that matches a packet decides. So a wrong order changes a student's firewall without any message. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ruleOrder, rulesToAppend } from '#core/class/rule-order.ts'
import { type Setting, settingsOf, stateFiles } from '#core/class/settings.ts'

/** Returns the settings of a machine with a rule for each word. The word `22` is in the chain INPUT, `INPUT2:22` in INPUT2. */
function firewall(words: string): Setting[] {
  const rules = words.split(' ').map((word) => {
    const [port, chain = 'INPUT'] = word.split(':').toReversed()
    return `-A ${chain} -p tcp --dport ${port} -j DROP`
  })
  const saved = ['*filter', ':INPUT DROP [0:0]', ...rules].join('\n')
  return settingsOf((file) => (file === stateFiles.iptables ? saved : ''))
}

/** The rules of the former exercise, the student, the corrected exercise, and the machine before they are sorted. */
type Firewalls = Readonly<Record<'former' | 'own' | 'next' | 'present', string>>

/** Returns the ports of the rules that an update removes and appends again. */
function appended({ former, own, next, present }: Firewalls): string {
  const orderOf = (words: string) => ruleOrder(firewall(words))
  const orders = { former: orderOf(former), own: orderOf(own), next: orderOf(next) }
  return rulesToAppend(firewall(present), orders)
    .map(({ name }) => /--dport (\d+)/.exec(name)?.[1])
    .join(' ')
}

test('a rule that the student has inserted returns to its place', () => {
  assert.equal(appended({ former: '1 2', own: '9 1 2', next: '1 2', present: '1 2 9' }), '9 1 2')
  assert.equal(appended({ former: '1 2', own: '1 8 9 2', next: '1 2', present: '1 2 8 9' }), '1 8 9 2')
})

test('a rule that the student has appended stays behind the rules that a correction appends', () => {
  assert.equal(appended({ former: '1', own: '1 9', next: '1 2', present: '9 1 2' }), '1 2 9')
})

test("a corrected order arrives beside the student's rules", () => {
  assert.equal(appended({ former: '1 2', own: '9 1 2', next: '2 1', present: '2 1 9' }), '9 2 1')
})

test("the student's order wins if both have changed it, and gets the inserted rules of the correction", () => {
  assert.equal(appended({ former: '1 2 3', own: '3 1 2', next: '2 4 1 3', present: '2 4 1 3' }), '3 1 2 4')
})

test('a chain that is in order stays untouched', () => {
  assert.equal(appended({ former: '1', own: '1 9', next: '1', present: '1 9' }), '')
})

test('the order of one chain does not decide that of another, even if their names begin alike', () => {
  const former = '1 2 INPUT2:5 INPUT2:6'
  const own = '1 2 INPUT2:6 INPUT2:5'
  const next = '2 1 INPUT2:5 INPUT2:6'
  assert.equal(appended({ former, own, next, present: next }), '6 5')
})
