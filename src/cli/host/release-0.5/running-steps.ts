/** The steps of a daemon of release 0.5.0 name a started machine only in their text. */
import type { Service } from '#api/contract.ts'
import type { Progress } from '#api/results.ts'
import { isOlderDaemon } from '#client/lab-folder/release-0.5/older-daemon.ts'

export async function* withRunningMachines(
  service: Pick<Service, 'about'>,
  rows: AsyncIterable<Progress>
): AsyncGenerator<Progress> {
  if (!(await isOlderDaemon(service))) return yield* rows
  for await (const row of rows) {
    const running = row.kind === 'step' ? /^(\S+) runs on /.exec(row.text)?.[1] : undefined
    yield row.kind === 'step' && running !== undefined ? { ...row, running } : row
  }
}
