/** The entry point of the built command line. It runs the bundle of main.ts. */
import { runBundle } from '#process/cached-bundle.ts'

/** These commands need much code, or run often. The others share one file of the cache. */
const ownCaches = ['up', 'apply', 'plan', 'down', 'exec', 'logs', 'cp', 'restart', 'status']

const command = process.argv.slice(2).find((word) => ownCaches.includes(word)) ?? 'other'
runBundle('commands.js', `violin-${command}`)
