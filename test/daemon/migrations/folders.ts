/**
 * The stored folders of two hosts of each release, which record-folders.ts has written. Their keys serve only these
 * tests.
 */
import { execFileSync } from 'node:child_process'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { brotliCompressSync, brotliDecompressSync, constants } from 'node:zlib'

export const releases = ['0.1.0', '0.2.0', '0.3.0', '0.4.0', '0.5.0', '0.6.0'] as const
export type Release = (typeof releases)[number]

/** The first release that has each kind of data in its archive. */
const firstReleases = {
  'private network': '0.2.0',
  copies: '0.2.0',
  'kept files': '0.3.0',
  'disk image': '0.3.0',
  class: '0.3.0',
  lab: '0.3.0',
  roles: '0.3.0',
  'recovery file': '0.3.0',
  trash: '0.4.0'
} as const satisfies Record<string, Release>

/** The file `notes.json` of an archive. */
export interface Notes {
  /** Records, memberships and the trash expire, so a test sets the clock of its hosts to this time. */
  readonly writtenAt: number
  /** An unused invite of h1. */
  readonly token: string
  /** The folder of the lab that h1 has applied. */
  readonly labFolder: string
}

export const hostNames = ['h1', 'h2'] as const
export const recoveryName = 'h1.recovery'
const notesName = 'notes.json'
/** A daemon creates these again. */
const omitted = ['programs', 'slices', 'reserve', 'images/tiny', 'api.sock', '.cache']
const withAttributes = ['--numeric-owner', '--xattrs', '--xattrs-include=user.*']

export function stores(release: Release, data: keyof typeof firstReleases): boolean {
  return releases.indexOf(release) >= releases.indexOf(firstReleases[data])
}

/** Returns the machines with `snapshot:`. Release 0.3.0 is the last whose copies need a migration, so it has both drivers. */
export function copiedMachines(release: Release): Readonly<Record<string, string>> {
  return { copied: 'netns', ...(release === '0.3.0' && { virtual: 'uml' }) }
}

/** Packs the folders of the hosts, and the recovery file beside them. */
export function packFolders(release: Release, parent: string, notes: Notes): void {
  writeFileSync(join(parent, notesName), JSON.stringify(notes))
  const names = [notesName, ...hostNames, ...(stores(release, 'recovery file') ? [recoveryName] : [])]
  const excludes = hostNames.flatMap((host) => omitted.map((path) => `--exclude=${host}/${path}`))
  const tar = execFileSync('tar', ['-c', '--sparse', ...withAttributes, ...excludes, ...names], {
    cwd: parent,
    maxBuffer: 2 ** 28
  })
  const params = { [constants.BROTLI_PARAM_LGWIN]: 24, [constants.BROTLI_PARAM_QUALITY]: 9 }
  writeFileSync(archiveOf(release), brotliCompressSync(tar, { params }))
}

/** Unpacks the folders of the hosts into a folder. Only root restores the owners of their files. */
export function unpackFolders(release: Release, parent: string): Notes {
  const input = brotliDecompressSync(readFileSync(archiveOf(release)))
  execFileSync('tar', ['-xp', '--warning=no-timestamp', ...withAttributes], { cwd: parent, input })
  return JSON.parse(readFileSync(join(parent, notesName), 'utf8')) as Notes
}

function archiveOf(release: Release): string {
  return join(import.meta.dirname, 'folders', `${release}.tar.br`)
}
