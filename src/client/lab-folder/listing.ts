/** Lists a folder in a machine, with `sh` and busybox. The output is untrusted. */
import type { Scope } from '#core/files/pass-scopes.ts'
import type { Entry } from './entries.ts'

export interface GuestEntry extends Entry {
  readonly uid: number
  readonly gid: number
}

/** Arguments of `stat -c`. */
export interface Formats {
  readonly stamp: string
  readonly entry: string
}

/** A virtual machine cannot list a folder without these permissions, even as root. */
export const listable = 0o500

const entryLine = /^(\d{1,10}) (\d{1,10}) (([\da-f]+) (\d+) (-?\d+) \S+ \S+ \S+(?: \d+)?) \.(\/.*|)$/s

/** The numbers of inodes can change in a folder of the host. */
export function formatsOf(hasStableInodes: boolean): Formats {
  const stamp = `%f %s %Y %z${hasStableInodes ? ' %i' : ''}`
  return { stamp, entry: `%u %g ${stamp} %n` }
}

/** Returns the script that lists the working directory and its entries, and the input of that script. */
export function listScript(
  { entry }: Formats,
  scope: Scope | null
): { script: string; input: Buffer | null } {
  const actions = `-exec stat -c "${entry}" {} + "(" -name .git -o ! -perm -${listable.toString(8)} ")" -prune`
  // The last commands fail for a copy that its slice is removing.
  const top = `: <. && stat -c "${entry}" .`
  if (scope === null) return { script: `find . -mindepth 1 ${actions} && ${top}`, input: null }
  const findIn = (options: string): string => `xargs -0 -r sh -c 'for path; do shift
[ ! -d "$path" ] || [ -L "$path" ] || set -- "$@" "$path"; done
[ $# = 0 ] || find "$@" -mindepth 1 ${options} ${actions}' sh`
  const [large, branches] = [scope.large, scope.branches].map((paths) =>
    Buffer.from(Array.from(paths, (path) => `.${path}\0`).join(''))
  ) as [Buffer, Buffer]
  const readLarge = `dd bs=${large.length} count=1 iflag=fullblock`
  return {
    script: `${readLarge} | ${findIn('-maxdepth 1')} && ${findIn('')} && ${top}`,
    input: Buffer.concat([large, branches])
  }
}

/** Returns the entries in the output of `stat`, without versions. The working directory has the empty path. */
export function parseEntries(output: string): Map<string, GuestEntry> {
  const entries = new Map<string, GuestEntry>()
  // A name can contain line ends.
  for (const line of output.replace(/\n$/, '').split(/\n(?=\d+ \d+ [\da-f]+ \d+ )/)) {
    const [, uid, gid, stamp = '', mode = '', size, modified, path] = entryLine.exec(line) ?? []
    if (path === undefined) continue
    entries.set(path, {
      version: null,
      stamp,
      mode: Number.parseInt(mode, 16),
      size: Number(size),
      modified: Number(modified),
      uid: Number(uid),
      gid: Number(gid)
    })
  }
  return entries
}
