/** One host without jails, whose images are in the working folder. Each test continues from the one before. */
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { globSync, mkdirSync, renameSync, writeFileSync } from 'node:fs'
import { test } from 'node:test'
import { Host } from './host.ts'

mkdirSync('a')
renameSync('images', 'a/images')
const host = new Host('a', 'init')
host.run('settings', 'set', 'withoutJail', 'true')

const topology = `name: net
defaults: { routing: ospf }
lans:
  left: { subnet: 10.1.0.0/24 }
  between: { subnet: 10.2.0.0/30 }
  right: { subnet: 10.3.0.0/24 }
routers:
  r: { nics: [{ lan: left }, { lan: between }] }
  s: { nics: [{ lan: between }, { lan: right }] }
hosts:
  far: { lan: right }
checks:
  learned route: { from: r, reachable: far, deadline: 2m }
`
const storedFiles = (): string =>
  execFileSync('sh', ['-c', "find a/images -printf '%p %m %s %T@\\n' | sort | cksum"], { encoding: 'utf8' })
const imagesOfSlices = (): string[] => globSync('a/slices/*/*/manifest')

test('two routers exchange their routes by OSPF', () => {
  writeFileSync('net.yaml', topology)
  assert.match(host.run('up', 'net.yaml'), /without a jail/)
  host.run('check', 'net.yaml')
  assert.match(host.exec('net/r', 'ip route show proto ospf'), /^10\.3\.0\.0\/24 /m)
})

test('a machine loads modules, and changes only its own files', () => {
  host.exec('net/r', 'ip link add one type vxlan id 1 dstport 4789 && rm /etc/services')
  host.exec('net/s', 'test -s /etc/services')
})

test('a machine that mounts its image writable changes no stored file', () => {
  const before = storedFiles()
  host.exec('net/r', 'mount -o remount,rw /usr/lib/violin/image && mount -o remount,rw /usr/lib/modules')
  const files = '/usr/lib/violin/image/root/etc/services /usr/lib/modules/*/modules.dep'
  host.exec('net/r', `for file in ${files}; do chmod 644 $file; echo >>$file; done; ls ${files}`)
  assert.equal(storedFiles(), before)
})

test('`down` removes the images of the slice', () => {
  assert.equal(imagesOfSlices().length, 1)
  host.run('down', 'net.yaml', '--yes')
  assert.deepEqual(imagesOfSlices(), [])
})
