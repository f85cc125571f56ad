/** What `violin save` compares and writes. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { withFileContent, withFrrFile } from '#topology/output/edit.ts'
import { isSameFrrConfig, withoutAddedLines } from '#topology/output/frr-config.ts'

const written = `! my router
interface eth0
 ip ospf cost 10
!
router ospf
 passive-interface eth1
 network 10.0.0.0/8 area 0
!
line vty
`
const running = `Building configuration...

Current configuration:
!
frr version 8.4.4
frr defaults traditional
hostname r1
service integrated-vtysh-config
!
router ospf
 network 10.0.0.0/8 area 0
exit
!
interface eth0
 ip ospf cost 10
exit
!
interface eth1
 ip ospf passive
exit
!
end
`

test('a running configuration of FRR is compared by its statements and their blocks', () => {
  assert.ok(isSameFrrConfig(written, running))
  assert.ok(!isSameFrrConfig(written, running.replace('cost 10', 'cost 20')))
  assert.ok(!isSameFrrConfig(written, running.replace('interface eth0', 'interface eth1')))
})

test('a saved configuration has only its own statements', () => {
  assert.equal(
    withoutAddedLines(running.replace('!\nrouter', 'username root nopassword\n!\nrouter')),
    'frr defaults traditional\n!\nrouter ospf\n network 10.0.0.0/8 area 0\nexit\n!\ninterface eth0\n ip ospf cost 10\nexit\n!\ninterface eth1\n ip ospf passive\nexit\n!\n'
  )
})

test('`frr:` replaces the generated configuration of a router, and comments stay', () => {
  const yaml = `# mine
name: net
routers:
  r1: { lan: a, routing: ospf } # first
  r2: { lan: a, count: 2 }
`
  const edited = withFrrFile(yaml, 'r1', 'r1.frr.conf')
  assert.equal(edited, yaml.replace('routing: ospf', 'frr: r1.frr.conf'))
  for (const name of ['r2', 'r21', 'r3']) assert.equal(withFrrFile(yaml, name, 'x'), null)
})

test('changed content of a file replaces the former in the topology, and all else stays as it is', () => {
  const yaml = (content: string): string => `# mine
hosts:
  web:
    nics: [{ lan: a },   { lan: b }]
    files:
      /page: |${content}
    run: "one\\ntwo" # last
`
  const former = yaml('\n        one\n          two')
  assert.equal(
    withFileContent(former, ['hosts', 'web', 'files', '/page'], 'one\n  two\n', 'new\n\nend\n'),
    yaml('\n        new\n\n        end')
  )
  assert.equal(
    withFileContent(former, ['hosts', 'web', 'run'], 'one\ntwo', '1\n2'),
    former.replace('one\\ntwo', '1\n\n      2')
  )
  assert.equal(withFileContent(former, ['hosts', 'web', 'run'], 'two', 'x\n'), null)
})

test('the same text at another place stays, and a text with an anchor is not replaced', () => {
  const block = (key: string, text: string): string => `${key}:\n  text: |\n    ${text}\n`
  const yaml = (first: string): string =>
    `${block('one', first)}${block('two', 'none')}shared: &a { text: "none\\n" }\ncopy: *a\n`
  assert.equal(withFileContent(yaml('none'), ['one', 'text'], 'none\n', 'all\n'), yaml('all'))
  for (const key of ['shared', 'copy'])
    assert.equal(withFileContent(yaml('none'), [key, 'text'], 'none\n', 'all\n'), null)
})

test('the block `router pim` of FRR 10 equals the lines of earlier releases', () => {
  const printed = 'router pim\n rp 10.0.1.2 224.0.0.0/4\nexit\n'
  assert.ok(isSameFrrConfig('ip pim rp 10.0.1.2 224.0.0.0/4\n', printed))
  assert.ok(!isSameFrrConfig('ip pim rp 10.0.1.3 224.0.0.0/4\n', printed))
})
