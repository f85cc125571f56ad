/** Writes commands so that they reach this program and this host when the user types them. */
import { existsSync, realpathSync } from 'node:fs'
import { join, relative } from 'node:path'
import { quote } from '#core/base/shell.ts'
import { violinCommand } from '#process/violin-command.ts'
import { defaultDir } from '#client/base/systemd.ts'

/** Returns the words before the verb, such as `violin` or `sudo bin/violin --dir /srv/violin`. */
export function typedCommand(dir: string): string {
  const isSudo = process.getuid?.() === 0 && process.env['SUDO_USER'] !== undefined
  const words = [...(isSudo ? ['sudo'] : []), program(), ...(dir === defaultDir() ? [] : ['--dir', dir])]
  return words.map((word) => (/^[\w@%+=:,./-]+$/.test(word) ? word : quote(word))).join(' ')
}

function program(): string {
  const own = violinCommand()
  const found = (process.env['PATH'] ?? '')
    .split(':')
    // npm adds these folders only for its own scripts.
    .filter((folder) => !folder.endsWith('/node_modules/.bin'))
    .map((folder) => join(folder, 'violin'))
    .find((path) => existsSync(path))
  if (found !== undefined && existsSync(own) && realpathSync(found) === realpathSync(own)) return 'violin'
  // npm runs scripts in the folder of the package, and names the user's folder in INIT_CWD.
  const path = relative(process.env['INIT_CWD'] ?? process.cwd(), own)
  if (path.startsWith('../')) return own
  return path.includes('/') ? path : `./${path}`
}
