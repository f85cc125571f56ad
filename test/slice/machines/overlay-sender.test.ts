/** Tests when a machine is paused while its overlay moves. */
import assert from 'node:assert/strict'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { PassThrough } from 'node:stream'
import { after, test } from 'node:test'
import { holdTimeoutMs } from '#core/files/kept-files.ts'
import { OverlaySender } from '#slice/machines/qemu/release-0.3/overlay-sender.ts'
import { Pauses } from '#slice/machines/qemu/saving/pauses.ts'

const folder = mkdtempSync(join(tmpdir(), 'violin-overlay-'))
after(() => rmSync(folder, { recursive: true }))
const overlay = join(folder, 'overlay')
writeFileSync(overlay, Buffer.alloc(2 * 2 ** 20))

/** Returns a sender, and the commands that QEMU gets from it. */
function newSender(): [OverlaySender, string[]] {
  const commands: string[] = []
  const monitor = { run: (command: string) => Promise.resolve(commands.push(command)) }
  return [new OverlaySender(overlay, new Pauses(monitor as never, 0), () => Promise.resolve()), commands]
}

test('a machine stays paused after the last byte, until the time for its new host has passed', async (context) => {
  context.mock.timers.enable({ apis: ['setTimeout'] })
  const [sender, commands] = newSender()
  await sender.sendForMove(new PassThrough().resume(), 2)
  assert.deepEqual([commands, sender.isMoving], [['stop'], true])
  context.mock.timers.tick(holdTimeoutMs)
  assert.deepEqual([commands, sender.isMoving], [['stop', 'cont'], false])
})

test('a machine continues after a broken transfer, and never pauses for a host without room', async () => {
  const [sender, commands] = newSender()
  await assert.rejects(sender.sendForMove(new PassThrough(), 1), /has 2 MiB, and the new host has room for 1/)
  assert.deepEqual(commands, [])
  await assert.rejects(sender.sendForMove(new PassThrough().destroy(), 2))
  assert.deepEqual([commands, sender.isMoving], [['stop', 'cont'], false])
})
