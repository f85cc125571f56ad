/** Prints the command that installs those of the named programs that this machine lacks, or nothing. Run by scripts/setup. */
import type { HostProgram } from '#core/base/packages.ts'
import { findProgram, installRemedy } from '#process/programs.ts'

const missing = (process.argv.slice(2) as HostProgram[]).filter((name) => findProgram(name) === null)
// The commands differ only in their last word, the package.
const words = new Set(missing.flatMap((name) => installRemedy(name).split(' ')))
process.stdout.write([...words].join(' '))
