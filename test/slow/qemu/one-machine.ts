/** Boots `tiny` with a vNIC, saves it, and continues it. Argument: the host's acceleration. Prints an {@link Outcome}. */
import { mkdirSync } from 'node:fs'
import { join } from 'node:path'
import type { Acceleration } from '#core/spec/drivers.ts'
import { standardMemory } from '#core/spec/memory.ts'
import { type Guest, makeWorld, run } from '../../slice/machines/uml-world.ts'
import { Network } from '../../slice/vhost/network.ts'

export interface Outcome {
  readonly states: readonly string[]
  readonly warnings: readonly string[]
  readonly freeMiB: number
}

using world = await makeWorld('qemu')
await using network = new Network()
const acceleration = process.argv[2] as Acceleration
const nics = [{ name: 'eth0', lan: 'a', ips: ['10.0.0.1/24'] }]
let port = 0

function start(name: string, saved?: string): Promise<Guest> {
  return world.start(
    { nics, memoryMiB: standardMemory('tiny', 'qemu') },
    (_, mac, source) => network.attach(++port, mac, source),
    { folder: join(world.folder, name), acceleration, saved }
  )
}

const saved = join(world.folder, 'saved')
mkdirSync(saved)
await using first = await start('first')
await first.until('running')
await first.machine.pause?.()
await first.machine.save?.(saved)
await using second = await start('second', saved)
await second.until('running')
await second.machine.resume?.()
const { stdout } = await run(second.machine, ['awk', '/MemFree/ { print $2 / 1024 }', '/proc/meminfo'])
const outcome: Outcome = {
  states: first.states.map(([state]) => state),
  warnings: [...first.warnings, ...second.warnings],
  freeMiB: Number(stdout.toString())
}
console.log(JSON.stringify(outcome))
