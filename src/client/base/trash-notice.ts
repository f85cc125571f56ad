/** Reports the trash for commands that change many VIOLINs, and do not print the progress of each. */
import type { Service } from '#api/contract.ts'
import { trashDays } from '#core/files/trash.ts'
import { reportLine } from '#terminal/print.ts'

/** Runs a change, and prints one line if it has added to the trash. */
export async function withTrashNotice<T>(service: Service, change: () => Promise<T>): Promise<T> {
  // A trash that cannot be listed must not fail the change.
  const ids = (): Promise<string[]> =>
    service.trash({}).then(
      ({ items }) => items.map(({ id }) => id),
      () => []
    )
  const before = new Set(await ids())
  const result = await change()
  if ((await ids()).some((id) => !before.has(id)))
    reportLine(`the files stay in the trash for up to ${trashDays} days; see \`violin trash\``)
  return result
}
