/** Lays out the built programs as the packages do, so that the launcher finds no sources to compare with them. */
import { cpSync, symlinkSync } from 'node:fs'
import { join, resolve } from 'node:path'

export const clone: string = resolve(import.meta.dirname, '../..')

/** Returns the folder. */
export function installIn(folder: string): string {
  for (const name of ['bin', 'scripts', 'dist', 'package.json'])
    cpSync(join(clone, name), join(folder, name), { recursive: true })
  for (const name of ['node_modules', 'guest-system']) symlinkSync(join(clone, name), join(folder, name))
  return folder
}
