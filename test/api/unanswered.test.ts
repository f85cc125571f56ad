/** Tests clients of a daemon that accepts requests without answering: they report it, and stop after the time limit. */
import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { ViolinError } from '#core/base/errors.ts'
import { connectApi } from '#api/client.ts'
import { serveApi } from '#api/server.ts'
import { createMemoryService } from './memory-service.ts'

const patience = { quietMs: 50, probeMs: 150, giveUpMs: 400, retryMs: 50 }

async function folder(stack: AsyncDisposableStack): Promise<string> {
  const path = await mkdtemp(join(tmpdir(), 'violin-api-'))
  stack.defer(() => rm(path, { recursive: true, force: true }))
  return path
}

/** Starts a process that listens on a socket and is suspended, so that only its kernel accepts connections. */
async function stopped(path: string, stack: AsyncDisposableStack): Promise<void> {
  const script = `require('node:net').createServer().listen(${JSON.stringify(path)}, () => console.log('up'))`
  const daemon = spawn(process.execPath, ['-e', script], { stdio: ['ignore', 'pipe', 'inherit'] })
  stack.defer(async () => {
    const ended = once(daemon, 'exit')
    daemon.kill('SIGKILL')
    await ended
  })
  await once(daemon.stdout, 'data')
  daemon.kill('SIGSTOP')
}

test('reports a suspended daemon once, and fails all requests', async () => {
  await using stack = new AsyncDisposableStack()
  const path = join(await folder(stack), 'api.sock')
  await stopped(path, stack)
  const isSilent = (error: unknown): boolean =>
    error instanceof ViolinError && error.code === 'not-running' && /has not answered for/.test(error.message)
  const requests = [
    (client: ReturnType<typeof connectApi>) => client.hosts({}),
    (client: ReturnType<typeof connectApi>) => client.events({ follow: true })[Symbol.asyncIterator]().next(),
    (client: ReturnType<typeof connectApi>) => client.session({ violin: 'x', entity: 'y', argv: [] })
  ]
  for (const request of requests) {
    const warnings: string[] = []
    await assert.rejects(request(connectApi(path, (text) => void warnings.push(text), patience)), isSilent)
    assert.equal(warnings.length, 1)
  }
})

test('a request outlasts its time-out while the daemon computes', async () => {
  await using stack = new AsyncDisposableStack()
  const path = join(await folder(stack), 'api.sock')
  // Its event loop is blocked until a file appears.
  const script = `const fs = require('node:fs')
    require('node:http').createServer((_, response) => response.end('{"ok":{"version":"9.0.0"}}')).listen(process.argv[1], () => {
      fs.writeSync(1, 'up')
      while (!fs.existsSync(process.argv[1] + '.done'));
    })`
  const daemon = spawn(process.execPath, ['-e', script, path], { stdio: ['ignore', 'pipe', 'inherit'] })
  stack.defer(async () => {
    if (daemon.kill('SIGKILL')) await once(daemon, 'exit')
  })
  await once(daemon.stdout, 'data')
  const giveUpMs = 2_000
  const finishLater = (): void => void setTimeout(() => writeFileSync(`${path}.done`, ''), 2 * giveUpMs)
  assert.deepEqual(await connectApi(path, finishLater, { ...patience, giveUpMs }).about({}), {
    version: '9.0.0'
  })
})

test('a long request continues while the daemon answers probes', async () => {
  await using stack = new AsyncDisposableStack()
  const path = join(await folder(stack), 'api.sock')
  const { promise, resolve } = Promise.withResolvers<void>()
  const memory = createMemoryService()
  let requested = 0
  const server = await serveApi(path, {
    ...memory,
    about: (request) => {
      // Checked long after the time limit.
      if (++requested === 10) resolve()
      return memory.about(request)
    },
    list: async (request) => {
      await promise
      return memory.list(request)
    }
  })
  stack.defer(() => server.close())
  const warnings: string[] = []
  const client = connectApi(path, (text) => void warnings.push(text), { ...patience, probeMs: 5_000 })
  assert.deepEqual(await client.list({}), await memory.list({}))
  assert.deepEqual(warnings, [])
})
