/** An emulated machine with several processors. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { standardMemory } from '#core/spec/memory.ts'
import { makeWorld, run } from '../../slice/machines/uml-world.ts'

/** Each change of this setting patches the scheduler, which the pipe keeps busy on the other processor. */
const patching = `taskset 2 sh -c 'dd if=/dev/zero bs=1 | cat' >/dev/null 2>&1 &
  taskset -p 1 $$ >/dev/null
  for i in $(seq 300); do echo $((i % 2)) >/proc/sys/kernel/sched_schedstats; done
  kill $!; grep -c ^processor /proc/cpuinfo`

test('a kernel survives patching the code that its other processor runs', async () => {
  using world = await makeWorld('qemu')
  await using guest = await world.start({ cpus: 2, memoryMiB: standardMemory('tiny', 'qemu') })
  await guest.until('running')
  const { stdout } = await run(guest.machine, ['sh', '-ec', patching])
  assert.equal(stdout.toString(), '2\n', JSON.stringify(guest.states))
})
