/** A daemon of release 0.5.0 rejects a session that names its host, and a move with files. */
import type { Service } from '#api/contract.ts'

export async function isOlderDaemon(service: Pick<Service, 'about'>): Promise<boolean> {
  return (await service.about({})).version.startsWith('0.5.')
}

export function sessionsOf(service: Pick<Service, 'session' | 'about'>): Pick<Service, 'session'> {
  let isOlder = true
  return {
    async session(request) {
      // The daemon can be upgraded at any time.
      if (isOlder) isOlder = await isOlderDaemon(service)
      if (!isOlder || 'capture' in request) return service.session(request)
      const { host: _, ...withoutHost } = request
      return service.session(withoutHost)
    }
  }
}
