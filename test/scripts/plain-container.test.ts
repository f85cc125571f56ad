import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { resolve } from 'node:path'
import { test } from 'node:test'
import { needs } from '../support/abilities.ts'

test(
  'a plain container has the rights of Docker, and returns the status of its command',
  needs('root'),
  () => {
    const script = `unshare --user true || echo no namespaces
    setarch -R true || echo no fixed addresses
    cp /bin/true /dev/shm && /dev/shm/true || echo no programs in shared memory
    test -e /dev/net/tun || echo no tun
    grep -q 127.0.0.1 /proc/net/fib_trie && echo loopback
    grep CapEff /proc/self/status
    exit 7`
    const env = { ...process.env, KEEP_NET: '' }
    const { status, stdout } = spawnSync(resolve('scripts/plain-container'), ['sh', '-c', script], {
      encoding: 'utf8',
      env
    })
    assert.deepEqual(stdout.trim().split('\n'), [
      'no namespaces',
      'no fixed addresses',
      'no programs in shared memory',
      'no tun',
      'loopback',
      'CapEff:\t00000000a80425fb'
    ])
    assert.equal(status, 7)
  }
)
