/** Describes the root of a `netns` machine with `usr: host`. */
import { join } from 'node:path'

/** The folder with the host's files, below that of the daemon in a slice (daemon/slices/views.ts). */
export const usrView = 'usr'

/** The host's programs, and the files by which they find each other, their libraries and the numbers of protocols. */
export const hostUsrPaths: readonly string[] = [
  '/usr',
  ...['alternatives', 'ld.so.cache', 'protocols', 'services'].map((name) => `/etc/${name}`)
]

/** Returns bubblewrap's arguments. */
export function hostUsrMounts(): string[] {
  return [
    ...hostUsrPaths.map((path) => [
      path === '/usr' ? '--ro-bind' : '--ro-bind-try',
      join('/daemon', usrView, path),
      path
    ]),
    ...['bin', 'sbin', 'lib', 'lib64'].map((name) => ['--symlink', `usr/${name}`, `/${name}`])
  ].flat()
}
