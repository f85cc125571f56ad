/** A daemon of release 0.5.0 rejects a session that names its host, and a move with files. */
import type { Service } from '#api/contract.ts'

export async function isOlderDaemon(service: Pick<Service, 'about'>): Promise<boolean> {
  return (await service.about({})).version.startsWith('0.5.')
}

export function sessionsOf(service: Pick<Service, 'session' | 'about'>): Pick<Service, 'session'> {
  return {
    async session(request) {
      try {
        return await service.session(request)
      } catch (error: unknown) {
        if ('capture' in request || !(await isOlderDaemon(service))) throw error
        const { host: _, ...withoutHost } = request
        return service.session(withoutHost)
      }
    }
  }
}
