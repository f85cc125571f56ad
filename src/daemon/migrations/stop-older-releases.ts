/** Keeps the releases that know no version away from a converted folder. */
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { replaceFile } from '#process/durable.ts'
import { stopFile } from '../local/folder-version.ts'
import type { Step } from './step.ts'

export const stopOlderReleases: Step = {
  subject: 'the identity',
  async run({ dir }) {
    const path = join(dir, 'identity', stopFile.name)
    if (!existsSync(path)) await replaceFile(path, stopFile.text, 0o600)
  }
}
