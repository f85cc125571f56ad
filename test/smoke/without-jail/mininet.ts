/** Follows docs/guides/lab-tools.md. The working folder has the example, and its image under the name `more`. */
import assert from 'node:assert/strict'
import { mkdirSync, renameSync } from 'node:fs'
import { test } from 'node:test'
import { Host } from './host.ts'

mkdirSync('a')
renameSync('images', 'a/images')
renameSync('a/images/names/more', 'a/images/names/mininet')
const host = new Host('a', 'init')
host.run('settings', 'set', 'withoutJail', 'true')
host.run('up', 'mininet')

test('a script gets Open vSwitch, a controller and the delay of its link', () => {
  host.run('cp', 'mininet/two-switches.py', 'mininet/vm:/root/')
  const output = host.exec('mininet/vm', 'python3 /root/two-switches.py')
  assert.match(output, /Results: 0% dropped/)
  assert.ok(Number(/mdev = ([\d.]+)/.exec(output)?.[1]) >= 40, output)
  assert.match(output, /icmp.*actions=output/)
})

test('`mn` runs', () => {
  assert.match(host.exec('mininet/vm', 'mn --test pingall'), /Results: 0% dropped/)
})

test('`net.iperf()` reports the rate of a link', () => {
  const output = host.exec('mininet/vm', 'timeout 100 mn --link tc,bw=5 --test iperf')
  assert.match(output, /Results: \['[1-5]\.\d+ Mbits\/sec', /)
})
