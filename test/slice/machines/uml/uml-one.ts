/** Starts one machine, runs `id` in it, and stops it. A test runs this program as another user. */
import { makeWorld, run } from '../uml-world.ts'

using world = await makeWorld()
const guest = await world.start({})
await guest.until('running')
process.stdout.write((await run(guest.machine, ['id'])).stdout)
await guest.machine.stop()
process.stdout.write('stopped\n')
