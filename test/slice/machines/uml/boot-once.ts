/** Boots a kernel in the way that its argument names, and prints `booted`. A test runs it as on a processor with AMX. */
import { join } from 'node:path'
import { checkBoot } from '#images/kernel.ts'
import { machineKernel } from '#images/find-kernel.ts'
import { tinyNames } from '#images/layout.ts'
import { Machines } from '../../vhost/machines.ts'
import { makeWorld } from '../uml-world.ts'

const way = process.argv[2]
if (way === 'tests') {
  await using machines = new Machines()
  await machines.boot({ script: 'echo is up; sleep 1000' }).line(/is up/)
} else if (way === 'check') {
  using world = await makeWorld()
  const images = join(world.folder, 'images')
  await checkBoot(machineKernel(images), join(images, 'tiny', tinyNames.current, tinyNames.initrd))
} else {
  using world = await makeWorld(way === 'jail' ? 'uml' : 'uml-without-jail')
  await using guest = await world.start({})
  await guest.until('running')
}
process.stdout.write('booted\n')
