/** Reads the certificates that Docker and Podman have for one registry (containers-certs.d(5)). */
import { readdir, readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { reasonOf, ViolinError } from '#core/base/errors.ts'
import type { ServerTls } from '../download/connect.ts'
import { podmanFolder } from './login.ts'

/** Returns the CAs in `*.crt`, and the client's `NAME.cert` with `NAME.key`. Throws ViolinError `usage`. */
export async function certificatesOf(registry: string, env: NodeJS.ProcessEnv): Promise<ServerTls> {
  const paths: string[] = []
  for (const settings of [podmanFolder(env), '/etc/containers', '/etc/docker']) {
    const folder = join(settings, 'certs.d', registry)
    // As in Podman, a folder that only root can read does not count for others.
    for (const name of await readdir(folder).catch(() => [])) paths.push(join(folder, name))
  }
  const ca = await Promise.all(paths.filter((path) => path.endsWith('.crt')).map(read))
  const own = paths.find((path) => path.endsWith('.cert'))
  if (own === undefined) return { ca }
  return { ca, client: { cert: await read(own), key: await read(own.replace(/cert$/, 'key')) } }
}

function read(path: string): Promise<string> {
  return readFile(path, 'utf8').catch((error: unknown) => {
    throw new ViolinError(
      'usage',
      `${path} cannot be read: ${reasonOf(error)}`,
      'correct the certificates in this folder, or remove them',
      { cause: error }
    )
  })
}
