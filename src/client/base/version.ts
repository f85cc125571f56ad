/** The version of this program. */
import manifest from '../../../package.json' with { type: 'json' }

export const version: string = manifest.version

/** Set by the bundler. */
declare const violinCommit: string | undefined

export const commit: string = typeof violinCommit === 'string' ? violinCommit : 'sources'
