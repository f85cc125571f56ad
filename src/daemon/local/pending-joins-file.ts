/**
 * Stores the joins of private networks that have begun and not ended. They are in a file, because a command writes it
 * before the host has a daemon or a store.
 */
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import * as z from 'zod'
import type { JoinNetworkRequest } from '#api/contract.ts'
import { parseJson } from '#core/base/json.ts'
import { removeFile, replaceFile } from '#process/durable.ts'

export const pendingJoinsName = 'pending-joins.json'
/** Time for which a command waits for each step of a join while members are busy. */
export const joinPatienceMs = 120_000
/** Time for which the daemon continues a join. */
export const maxPendingMs: number = 24 * 3600_000

export interface PendingJoin {
  readonly request: JoinNetworkRequest
  /** When the daemon gives up, ms since 1970. */
  readonly until: number
}

export const joinNetworkRequest: z.ZodType<JoinNetworkRequest> = z.object({
  name: z.string().exactOptional(),
  invitedTo: z.string().exactOptional(),
  ip: z.string().exactOptional(),
  acceptDomains: z.array(z.string()).exactOptional(),
  routes: z.array(z.string()).exactOptional(),
  siteToSite: z.boolean().exactOptional(),
  acceptRoutes: z.boolean().exactOptional()
})
const stored = z.array(z.object({ request: joinNetworkRequest, until: z.number() }))

export function pendingJoin(request: JoinNetworkRequest): PendingJoin {
  return { request, until: Date.now() + maxPendingMs }
}

/** Returns none if the file is damaged, because the command can be repeated. */
export async function loadPendingJoins(dir: string): Promise<readonly PendingJoin[]> {
  const text = await readFile(join(dir, pendingJoinsName), 'utf8').catch(() => '')
  return stored.safeParse(parseJson(text)).data ?? []
}

export function savePendingJoins(dir: string, joins: readonly PendingJoin[]): Promise<void> {
  const path = join(dir, pendingJoinsName)
  return joins.length === 0 ? removeFile(path) : replaceFile(path, `${JSON.stringify(joins)}\n`, 0o600)
}
