/** A checkout without the kernel for QEMU. It is missing only in the mount namespace of the daemon. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { cpSync, readFileSync, renameSync } from 'node:fs'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { pcFiles, systemFolder } from '#process/guest-system.ts'
import { apply, inside, meshOf, until } from '../../support/world.ts'

const lab = await meshOf('p1')
const home = lab.host('p1')
await home.stopDaemon()

const layers = join(home.folder, 'layers')
const cache = join(home.folder, 'cache')
// The mirror is a closed port of the host's own network namespace.
const hide = `mkdir ${layers}; mount -t tmpfs none ${layers}; cd ${layers}; mkdir upper work
mount -t overlay -o lowerdir=${systemFolder},upperdir=upper,workdir=work none ${systemFolder}
rm -r ${systemFolder}/${pcFiles.folder}
cd /; XDG_CACHE_HOME=${cache} VIOLIN_DEBIAN_MIRROR=http://127.0.0.1:9 exec "$@"`
const daemon = home.spawn(['unshare', '--mount', 'sh', '-ec', hide, 'sh', ...home.violinArgv('daemon')])
after(async () => {
  if (daemon.kill()) await once(daemon, 'exit')
  await lab[Symbol.asyncDispose]()
})
await once(daemon.stdout ?? assert.fail(), 'data')

const base = 'name: first\nlans: { a: { subnet: 10.0.1.0/24 } }\nhosts:\n  n: { lan: a, driver: netns }\n'

test('a machine waits with the reason, and boots in the running slice once the kernel can be had', async () => {
  await apply(home, base)
  await inside(home, 'first/n', 'touch', '/tmp/mark')
  const changed = `${base}  vm: { lan: a, driver: qemu }\n`
  await home.runViolin(['apply', '-', '--yes', '--timeout', '1s'], { input: changed })
  await until(
    'the reason',
    async () => JSON.stringify(await home.json('show', 'first')),
    (text) =>
      /waiting for the kernel for QEMU: .*InRelease cannot be downloaded.*npm run setup -- --qemu/.test(text)
  )
  const kernel = join(systemFolder, pcFiles.folder)
  const recipe = readFileSync(join(kernel, 'recipe'), 'utf8')
  cpSync(kernel, join(cache, 'new'), { recursive: true })
  renameSync(join(cache, 'new'), join(cache, 'violin', `guest-system-qemu-${recipe}`))
  await home.runViolin(['apply', '-', '--yes', '--timeout', '600s'], { input: changed })
  await inside(home, 'first/vm', 'ping', '-c', '1', '-w', '30', 'n')
  await inside(home, 'first/n', 'ls', '/tmp/mark')
})
