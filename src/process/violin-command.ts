import { fileURLToPath } from 'node:url'

/** Returns the `violin` command with its full path, for users to type. */
export function violinCommand(): string {
  const source = import.meta.url.endsWith('.ts')
  return fileURLToPath(new URL(source ? '../../bin/violin' : '../bin/violin', import.meta.url))
}
