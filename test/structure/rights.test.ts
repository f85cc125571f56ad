/** Each role, route and command has a place in the tests of rights. */
import assert from 'node:assert/strict'
import { subscribe } from 'node:diagnostics_channel'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import type { Application } from '@stricli/core'
import type { FastifyInstance } from 'fastify'
import type { Service } from '#api/contract.ts'
import { type Method, methodPath } from '#api/methods.ts'
import { serveApi } from '#api/server.ts'
import { buildApp } from '#cli/app.ts'
import type { Context } from '#cli/base/context.ts'
import { commandAttempts, localCommands, roleCommands } from '../support/rights/commands.ts'
import { methodsIn, roleMethods } from '../support/rights/methods.ts'
import { columns, roles, table } from '../support/rights/table.ts'

test('the table of the threat model has the roles and columns that are tested', () => {
  const [header, ...rows] = table
  assert.deepEqual(header, ['role', ...columns])
  assert.deepEqual(rows.map(([role = '']) => role).toSorted(), roles.toSorted())
})

test('each route of the API is in a column, or changes a role', async () => {
  const served: string[] = []
  subscribe('fastify.initialization', (message) => {
    const { fastify } = message as { fastify: FastifyInstance }
    fastify.addHook('onRoute', ({ method, url }) => void served.push(`${String(method)} ${url}`))
  })
  await using stack = new AsyncDisposableStack()
  const dir = await mkdtemp(join(tmpdir(), 'violin-rights-'))
  stack.defer(() => rm(dir, { recursive: true }))
  await (await serveApi(join(dir, 'api.sock'), {} as Service)).close()
  const placed = [...new Set(columns.flatMap(methodsIn)), ...roleMethods]
  // A session has no path: it is the only upgrade of a connection.
  assert.deepEqual(
    [...served, 'POST /session'].toSorted(),
    placed.map((method) => `POST ${methodPath(method as Method)}`).toSorted()
  )
})

test('each command is in a column, changes a role, or is local', async () => {
  const commands = commandsBelow((await buildApp(() => 1)).root)
  const lines = Object.values(commandAttempts).flatMap((attempts) => attempts.map(([line]) => line))
  const tried = lines.map((line) => commands.find((command) => `${line} `.startsWith(`${command} `)) ?? line)
  assert.deepEqual([...new Set(tried), ...roleCommands, ...localCommands].toSorted(), commands.toSorted())
})

function commandsBelow(target: Application<Context>['root'], words: readonly string[] = []): string[] {
  if (!('getAllEntries' in target)) return [words.join(' ')]
  return target.getAllEntries().flatMap((one) => commandsBelow(one.target, [...words, one.name.original]))
}
