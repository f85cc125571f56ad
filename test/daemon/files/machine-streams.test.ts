import assert from 'node:assert/strict'
import { mkdtempDisposableSync, statSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { PassThrough, Readable } from 'node:stream'
import { test } from 'node:test'
import { receive } from '#daemon/files/machine-streams.ts'
import { sendOutput } from '#process/sessions/send-output.ts'

test('a received copy takes space from the trash as it grows, and not for its largest possible size', async () => {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'violin-streams-'))
  const path = join(folder.path, 'copy')
  const stream = new PassThrough()
  const mebibyte = 2 ** 20
  const freedUpToMiB: number[] = []
  const free = async (bytes: number) => void freedUpToMiB.push((statSync(path).size + bytes) / mebibyte)
  await Promise.all([
    sendOutput(stream, Readable.from(Array(20).fill(Buffer.alloc(mebibyte))), () => undefined),
    receive(stream, path, { maxBytes: 2 ** 30, free })
  ])
  assert.deepEqual(freedUpToMiB, [8, 16, 24])
})
