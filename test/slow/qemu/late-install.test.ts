/** Installs QEMU and its firmware while a VIOLIN runs. They are missing only in the mount namespace of its daemon. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { importCounter } from '../../support/boot-sectors.ts'
import { apply, inside, meshOf, refused, succeeded, until } from '../../support/world.ts'

const lab = await meshOf('p1')
const home = lab.host('p1')
await importCounter(home, 'counter')
await home.stopDaemon()

const layers = join(home.folder, 'layers')
const hide = `mkdir ${layers}; mount -t tmpfs none ${layers}; cd ${layers}
for name in bin share; do
  mkdir $name $name.upper $name.work; mount --bind /usr/$name $name
  mount -t overlay -o lowerdir=$name,upperdir=$name.upper,workdir=$name.work none /usr/$name
  [ "$(stat -f -c %T /usr/$name)" = overlayfs ]
done
for path in bin/qemu-img bin/qemu-system-x86_64 share/qemu share/seabios share/OVMF; do rm -r /usr/$path; done
cd /; exec "$@"`
const daemon = home.spawn(['unshare', '--mount', 'sh', '-ec', hide, 'sh', ...home.violinArgv('daemon')])
after(async () => {
  if (daemon.kill()) await once(daemon, 'exit')
  await lab[Symbol.asyncDispose]()
})
await once(daemon.stdout ?? assert.fail(), 'data')

async function install(...paths: readonly string[]): Promise<void> {
  const script = `cd ${layers}; cp -a --parents "$@" /usr`
  succeeded(
    await home.run(['nsenter', `--mount=/proc/${daemon.pid}/ns/mnt`, 'sh', '-ec', script, 'sh', ...paths])
  )
}

const base = 'name: late\nlans: { a: { subnet: 10.0.1.0/24 } }\nhosts:\n  n: { lan: a, driver: netns }\n'
const withMachine = (firmware: string): string =>
  `${base}  vm: { lan: a, driver: qemu, image: counter, seed: none, memory: 128M, firmware: ${firmware} }\n`

test('a running VIOLIN uses the packages that are installed later', async () => {
  await apply(home, base)
  await inside(home, 'late/n', 'touch', '/tmp/mark')
  const plan = (): ReturnType<typeof home.runViolin> =>
    home.runViolin(['plan', '-'], { input: withMachine('bios') })
  refused(await plan(), /install qemu-system-x86/)
  await install('bin/qemu-img', 'bin/qemu-system-x86_64', 'share/qemu', 'share/seabios')
  await until('the driver', plan, ({ status }) => status === 0)
  await apply(home, withMachine('bios'))
  refused(await home.runViolin(['apply', '-', '--yes'], { input: withMachine('uefi') }), /install ovmf/)
  await install('share/OVMF')
  await home.violin('restart', 'late/vm')
  await inside(home, 'late/n', 'ls', '/tmp/mark')
})
