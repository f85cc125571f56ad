/** The entry point of the built daemon. It runs the bundle of main.ts. */
import { runBundle } from '#process/cached-bundle.ts'

/** These modes need much code, and a user waits for them often. The others share one file of the cache. */
const ownCaches = ['--temporary', 'run', 'import']

const mode = ownCaches.find((word) => process.argv.includes(word)) ?? 'other'
runBundle('daemon-main.js', `daemon-${mode.replace('--', '')}`)
