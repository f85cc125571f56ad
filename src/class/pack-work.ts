/** Packs the files of a student's machine, inside that machine. */
import { Writable } from 'node:stream'
import { ipv6Heading, stateFiles } from '#core/class/settings.ts'
import type { Service } from '#api/contract.ts'
import { errorData, ViolinError } from '#core/base/errors.ts'
import { listFirst } from '#core/base/list-first.ts'
import { printable } from '#core/base/printable.ts'
import { readOutput } from '#client/streams/entity-output.ts'
import { withVariables } from '#core/base/shell.ts'
import { readShellFile } from '#process/shell-file.ts'

export interface PackRequest {
  readonly violin: string
  readonly entity: string
  readonly paths: readonly string[]
  readonly timeoutMs: number
}

/** Most bytes that one machine may send. */
export const maxCollectedBytes: number = 16 * 2 ** 20
/** Characters of standard error in which skipped entries are counted. */
const keptErrorsLength = 65_536
/** Start of a line on standard error that names a skipped entry. */
const skippedPrefix = 'violin-skipped: '

const packScript = withVariables(readShellFile('pack-work.sh', import.meta.url), {
  interfaces_file: stateFiles.interfaces,
  queues_file: stateFiles.queues,
  addresses_file: stateFiles.addresses,
  routes_file: stateFiles.routes,
  rules_file: stateFiles.rules,
  iptables_file: stateFiles.iptables,
  forwarding_file: stateFiles.forwarding,
  names_file: stateFiles.names,
  frr_file: stateFiles.frr,
  firewall_file: stateFiles.firewall,
  ipv6_heading: ipv6Heading,
  skipped_prefix: skippedPrefix
})

/** Returns a tar archive with these paths of a machine, and warns of skipped entries. Throws ViolinError. */
export async function packWork(
  service: Service,
  { violin, entity, paths, timeoutMs }: PackRequest,
  warn: (text: string) => void
): Promise<Uint8Array> {
  const outermost = [...new Set(paths)].filter((path) => !paths.some((other) => path.startsWith(`${other}/`)))
  const argv = ['sh', '-c', packScript, 'sh', ...outermost]
  const signal = AbortSignal.timeout(timeoutMs)
  const refuse = (why: string): ViolinError => new ViolinError('refused', why, '')
  let messages = ''
  const errors = new Writable({
    write: (chunk: Buffer, _, next) => {
      messages = (messages + chunk.toString()).slice(0, keptErrorsLength)
      next()
    }
  })
  const archive = await readOutput(service, {
    violin,
    entity,
    argv,
    maxBytes: maxCollectedBytes,
    errors,
    signal
  }).catch((error: unknown) => {
    if (signal.aborted) throw refuse(`it did not send its files within ${timeoutMs / 1_000} s`)
    if (errorData(error).code !== 'too-large') throw error
    throw refuse(`its files exceed ${maxCollectedBytes / 2 ** 20} MiB`)
  })
  if (archive === null) throw refuse('tar failed in it')
  const skipped = messages
    .split('\n')
    .flatMap((line) =>
      line.startsWith(skippedPrefix) ? printable(line.slice(skippedPrefix.length), 200) : []
    )
  if (skipped.length > 0) warn(`skipped broken links and special files: ${listFirst(skipped, 3)}`)
  return archive
}
