/** Reads the table of roles in the threat model, from which the tests of rights are generated. */
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'

export const columns = [
  'see it',
  'list checkpoints, devices',
  'enter, capture',
  'export it',
  'attach',
  'change links',
  'change, share, delete',
  'admit, revoke',
  'use a host that does not lend',
  'use the mesh',
  'own VIOLINs',
  'own host'
] as const
export type Column = (typeof columns)[number]

/** These change nothing of other owners. */
export const ownColumns: readonly Column[] = ['use the mesh', 'own VIOLINs', 'own host']

/** In the order in which one host takes them. */
export const hostRoles = [
  'member of a network only',
  'ephemeral member',
  'member',
  'guest',
  'viewer',
  'operator',
  'pending owner',
  'co-owner',
  'holder of a recovery file',
  'revoked host',
  'stranger'
] as const
export type HostRole = (typeof hostRoles)[number]

export const roles = [...hostRoles, 'student', 'device'] as const

const text = readFileSync(new URL('../../../docs/reference/threat-model.md', import.meta.url), 'utf8')

/** The cells of the header, and of each role. */
export const table: readonly (readonly string[])[] = (/^\| role \|[^]*?\n\n/m.exec(text)?.[0] ?? '')
  .trim()
  .split('\n')
  .filter((line) => !line.startsWith('| ---'))
  .map((line) =>
    line
      .split('|')
      .slice(1, -1)
      .map((cell) => cell.trim())
  )

export function isAllowed(role: (typeof roles)[number], column: Column): boolean {
  const cell = table.find(([name]) => name === role)?.[columns.indexOf(column) + 1] ?? ''
  assert.match(cell, /^(yes|no)\b/, `${role}: ${column}`)
  return cell.startsWith('yes')
}
