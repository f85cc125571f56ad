/** Calls the Docker engine of this computer, if it has one, for comparisons. */
import { execFile, spawnSync } from 'node:child_process'
import { promisify } from 'node:util'

/** Returns the version of the engine; null: none answers. */
export function dockerVersion(): string | null {
  const { status, stdout } = spawnSync('docker', ['version', '--format', '{{.Server.Version}}'], {
    encoding: 'utf8',
    timeout: 20_000
  })
  return status === 0 ? stdout.trim() : null
}

/** Returns the standard output of a command, which must succeed. */
export async function docker(...args: readonly string[]): Promise<string> {
  return (await promisify(execFile)('docker', args, { maxBuffer: 2 ** 26 })).stdout
}
