/**
 * Serves `invite` and `revoke` for the dashboard. The page can add and remove plain members, but it cannot change who is
 * an admin. So an admin can undo on the command line whatever a leaked address has admitted.
 */
import * as z from 'zod'
import type { Service } from '#api/contract.ts'
import type { Revoked } from '#api/results.ts'
import type { Host } from '#client/base/host.ts'
import { ViolinError } from '#core/base/errors.ts'

const inviteRequest = z.strictObject({ expiresMs: z.number(), uses: z.number(), role: z.literal('member') })
const revokeRequest = z.strictObject({ host: z.string(), dryRun: z.boolean().exactOptional() })

export function invite({ service }: Host, body: unknown): ReturnType<Service['invite']> {
  const { data } = inviteRequest.safeParse(body)
  if (data === undefined)
    throw new ViolinError('refused', 'the dashboard invites only plain members', 'run: violin invite')
  return service.invite(data)
}

export async function revoke({ service }: Host, body: unknown): Promise<Revoked> {
  const { data } = revokeRequest.safeParse(body)
  const hosts = await service.hosts({})
  const host = hosts.find(({ id }) => id === data?.host)
  if (data === undefined || host === undefined)
    throw new ViolinError('refused', 'the dashboard revokes only listed members', 'run: violin revoke HOST')
  const planned = await service.revoke({ host: host.id, dryRun: true })
  const revoked = new Set([host, ...planned.others].map(({ id }) => id))
  const admin = hosts.find(({ id, role }) => revoked.has(id) && role === 'admin')
  if (admin !== undefined)
    throw new ViolinError(
      'refused',
      `this would revoke the admin ${admin.name}, which the dashboard does not do`,
      `run: violin revoke ${host.id}`
    )
  return data.dryRun === true ? planned : service.revoke({ host: host.id })
}
