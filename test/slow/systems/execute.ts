import { execFile } from 'node:child_process'
import { promisify } from 'node:util'

/** Runs a program of this machine with the caller's proxies, and returns its output. Throws if it fails. */
export async function execute(program: string, args: readonly string[], cwd?: string): Promise<string> {
  const env = { ...process.env, PATH: `${process.env['PATH'] ?? ''}:/usr/sbin:/sbin` }
  return (await promisify(execFile)(program, args, { env, cwd, maxBuffer: 2 ** 26 })).stdout
}
