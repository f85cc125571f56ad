/**
 * Serves `invite` and `revoke` for the dashboard. The page can add and remove plain members, but it cannot change who is
 * an admin. So an admin can undo on the command line whatever a leaked address has admitted.
 */
import type { IncomingMessage, ServerResponse } from 'node:http'
import { json } from 'node:stream/consumers'
import * as z from 'zod'
import type { Service } from '#api/contract.ts'
import type { Revoked } from '#api/results.ts'
import { errorData, ViolinError } from '#core/base/errors.ts'

/** Longest request, bytes. */
const maxRequestBytes = 1024

const inviteRequest = z.strictObject({ expiresMs: z.number(), uses: z.number(), role: z.literal('member') })
const revokeRequest = z.strictObject({ host: z.string(), dryRun: z.boolean().exactOptional() })

export async function serveMembers(
  service: Service,
  path: '/api/invite' | '/api/revoke',
  request: IncomingMessage,
  response: ServerResponse
): Promise<void> {
  const isTooLong = Number(request.headers['content-length'] ?? Infinity) > maxRequestBytes
  const body = isTooLong ? null : await json(request).catch(() => null)
  response.setHeader('content-type', 'application/json').setHeader('connection', 'close')
  try {
    const ok = await (path === '/api/invite' ? invite(service, body) : revoke(service, body))
    response.end(JSON.stringify({ ok }))
  } catch (error: unknown) {
    response.writeHead(409).end(JSON.stringify({ error: errorData(error) }))
  }
}

function invite(service: Service, body: unknown): ReturnType<Service['invite']> {
  const { data } = inviteRequest.safeParse(body)
  if (data === undefined)
    throw new ViolinError('refused', 'the dashboard invites only plain members', 'run: violin invite')
  return service.invite(data)
}

async function revoke(service: Service, body: unknown): Promise<Revoked> {
  const { data } = revokeRequest.safeParse(body)
  const hosts = await service.hosts({})
  const host = hosts.find(({ id }) => id === data?.host)
  if (data === undefined || host === undefined)
    throw new ViolinError('refused', 'the dashboard revokes only listed members', 'run: violin revoke HOST')
  const planned = await service.revoke({ host: host.id, dryRun: true })
  const revoked = new Set([host, ...planned.others].map(({ id }) => id))
  // An older daemon reports no roles, so each of its hosts may be an admin.
  const admin = hosts.find(({ id, role }) => revoked.has(id) && role !== 'member')
  if (admin !== undefined)
    throw new ViolinError(
      'refused',
      `this would revoke the admin ${admin.name}, which the dashboard does not do`,
      `run: violin revoke ${host.id}`
    )
  return data.dryRun === true ? planned : service.revoke({ host: host.id })
}
