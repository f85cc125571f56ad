/**
 * Fetches the guest system of this machine's processor into guest-system/, unless it is there. Run by `npm run setup`.
 *   bin/run tools/guest-system.ts --update    Debian's present versions, for all processors; before a release
 */
import { ViolinError } from '#core/base/errors.ts'
import { installSystem } from './guest-system/install.ts'

const isUpdate = process.argv[2] === '--update'
try {
  for (const processor of ['x64', 'arm64'] as const)
    if (isUpdate || processor === process.arch) await installSystem(processor, isUpdate)
} catch (error: unknown) {
  if (!(error instanceof ViolinError)) throw error
  process.stderr.write(`setup: no guest system: ${error.message}; ${error.remedy}\n`)
  process.exitCode = 1
}
