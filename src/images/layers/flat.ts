/** Describes an image without layers as one layer. Signed records name such images by their hashes, so they are not converted. */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { ignoring } from '#core/base/errors.ts'
import { splitWords } from '#core/base/shell.ts'
import type { FlatManifest, ImageEntry } from '#core/spec/image.ts'
import { areCapabilities, type Attributes, type LayerEntry, layerLimits } from '#core/spec/layer.ts'
import { ownFolder } from '../layout.ts'
import { ofRoot } from './tree.ts'

/**
 * A container image without layers lists its owners, modes and capabilities in this file. Its lines are
 * `own UID:GID MODE PATH…` and `./usr/lib/violin/set-capabilities HEX PATH…`.
 */
const attributesPath = `${ownFolder}/attributes`

/** The folders whose modes no such image records. */
const usualModes: Readonly<Record<string, number>> = { tmp: 0o1777, 'var/tmp': 0o1777, root: 0o700 }

/** `root`: the folder with its files. `storedAt`: the time of those entries that have none. */
export function flatEntries(root: string, { entries }: FlatManifest, storedAt: number): LayerEntry[] {
  const listed = readAttributes(root)
  for (const [path, mode] of Object.entries(usualModes)) listed.set(path, { ...listed.get(path), mode })
  return entries.map((entry): LayerEntry => {
    const path = bytesOf(entry.path)
    const attributes = { ...ofRoot(modeOf(entry), entry.modified ?? storedAt), ...listed.get(entry.path) }
    switch (entry.kind) {
      case 'folder':
        return { kind: 'folder', path, attributes, isOpaque: false }
      case 'file':
        return { kind: 'file', path, attributes, at: 0, bytes: entry.bytes }
      case 'link':
        return { kind: 'link', path, attributes, target: bytesOf(entry.target) }
      case 'hard-link':
        return { kind: 'hard-link', path, target: bytesOf(entry.target) }
    }
  })
}

function modeOf(entry: ImageEntry): number {
  if (entry.kind === 'link') return 0o777
  return entry.kind === 'file' && !entry.executable ? 0o644 : 0o755
}

function bytesOf(text: string): string {
  return Buffer.from(text).toString('latin1')
}

function readAttributes(root: string): Map<string, Partial<Attributes>> {
  const text = ignoring(['ENOENT', 'ENOTDIR'], () => readFileSync(join(root, attributesPath), 'utf8')) ?? ''
  const listed = new Map<string, Partial<Attributes>>()
  const add = (words: string, attributes: Partial<Attributes>): void => {
    for (const path of splitWords(words).map((word) => word.slice('./'.length)))
      listed.set(path, { ...listed.get(path), ...attributes })
  }
  const idOf = (digits: string = ''): number => (Number(digits) > layerLimits.id ? 0 : Number(digits))
  for (const [, uid, gid, mode = '', words = ''] of text.matchAll(/^own (\d+):(\d+) ([0-7]{1,4}) (.*)/gm))
    add(words, { uid: idOf(uid), gid: idOf(gid), mode: Number.parseInt(mode, 8) })
  for (const [, capabilities = '', words = ''] of text.matchAll(/^\S+\/set-capabilities (\w+) (.*)/gm))
    if (areCapabilities(capabilities)) add(words, { capabilities })
  return listed
}
