/**
 * Fetches the guest system of this machine's processor into guest-system/, unless it is there. Run by `npm run setup`.
 *   --qemu      also the kernel for QEMU; a daemon runs this at its first use
 *   --all       all parts, as the packages contain them
 *   --update    first replaces the parts that the checkout or the cache has by Debian's present versions
 *   --json      prints an error as JSON, for a daemon
 */
import { ViolinError } from '#core/base/errors.ts'
import { type Part, parts } from './guest-system/assemble.ts'
import { installPart, updatePart } from './guest-system/install.ts'

const has = (flag: string): boolean => process.argv.includes(flag)
const isWanted = (part: Part): boolean =>
  has('--all') || part === process.arch || (part === 'qemu' && has('--qemu') && process.arch === 'x64')
try {
  if (has('--update')) for (const part of parts) await updatePart(part)
  for (const part of parts.filter(isWanted)) await installPart(part)
  if (has('--update'))
    process.stderr.write(
      'setup: `violin doctor` shows the new versions; restart a running daemon to use them\n'
    )
} catch (error: unknown) {
  if (!(error instanceof ViolinError)) throw error
  const text = has('--json') ? JSON.stringify(error.toData()) : `setup: ${error.message}; ${error.remedy}`
  process.stderr.write(`${text}\n`)
  process.exitCode = 1
}
