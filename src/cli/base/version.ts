/** The version of this program, the commit from which it was built, and the formats that it writes. */
import { tokenFormat } from '#core/admission/token.ts'
import { syncFormat } from '#core/records/sync.ts'
import { recordFormat } from '#core/records/record.ts'
import { imageFormats } from '#core/spec/image.ts'
import manifest from '../../../package.json' with { type: 'json' }

/** Set by the bundler. */
declare const violinCommit: string | undefined

export const version: string = manifest.version
const commit = typeof violinCommit === 'string' ? violinCommit : 'sources'
const formats = {
  record: recordFormat,
  exchange: syncFormat,
  image: Math.max(...imageFormats),
  invite: tokenFormat
}

/** Describes this build: its commit, and the formats that it writes. */
export function describeBuild(): string {
  const named = Object.entries(formats).map(([name, format]) => `${name} ${format}`)
  return `build ${commit}; formats: ${named.join(', ')}`
}
