/** Reads the shell programs that are files beside their modules. */
import { readFileSync } from 'node:fs'

/**
 * Returns a program without its empty lines and its lines of comments, which can therefore change freely. That also applies
 * inside quotes and here-documents.
 *
 * Write each call as `readShellFile('NAME.sh', import.meta.url)`: tools/bundle.ts replaces it by its result. So the bundle
 * needs no file in a jail, and a running process keeps the programs of its release during an upgrade.
 */
export function readShellFile(name: string, moduleUrl: string): string {
  return readFileSync(new URL(name, moduleUrl), 'utf8')
    .split('\n')
    .filter((line) => !/^\s*(?:#|$)/.test(line))
    .join('\n')
}
