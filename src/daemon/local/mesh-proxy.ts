/** Lets the mesh use the proxy that the environment names for HTTPS, by the same rules as downloads. */
import { errorData } from '#core/base/errors.ts'
import { connectTunnel } from '#images/download/connect.ts'
import { authorityOf, proxyFor } from '#images/download/proxy.ts'
import type { OpenSocket } from '#mesh/contract.ts'
import { directTo } from './mesh-sockets.ts'

/** Returns the function that connects to an address through its proxy; null: it has none. */
export function proxyTo(host: string, port: number, onFailure?: (reason: string) => void): OpenSocket | null {
  const fail = (reason: string, cause: unknown): Promise<never> => {
    onFailure?.(reason)
    return Promise.reject(new Error(reason, { cause }))
  }
  const url = URL.parse(`https://${authorityOf({ host, port })}`)
  try {
    const proxy = url === null ? null : proxyFor(url, process.env)
    if (proxy === null) return null
    return (signal) =>
      connectTunnel(proxy, host, port, signal, () => directTo(proxy.host, proxy.port)(signal)).catch(
        (error: unknown) => fail(`the proxy of ${proxy.setting} fails: ${errorData(error).message}`, error)
      )
  } catch (error: unknown) {
    // An invalid variable must not prevent direct connections.
    return () => fail(errorData(error).message, error)
  }
}
