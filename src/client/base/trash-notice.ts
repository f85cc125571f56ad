/** Reports the trash before a command asks, and after one that does not print the progress of each VIOLIN. */
import type { Service } from '#api/contract.ts'
import type { Request } from '#api/methods.ts'
import type { TrashRow } from '#api/trash.ts'
import { trashDays } from '#core/files/trash.ts'
import { reportLine } from '#terminal/print.ts'

/** Prints the files that the trash could not keep, and returns whether there are any. The change itself reports errors. */
export async function warnOfFullTrash(service: Service, request: Request<'forecastTrash'>): Promise<boolean> {
  const { warnings } = await service.forecastTrash(request).catch(() => ({ warnings: [] }))
  for (const warning of warnings) reportLine(`warning: ${warning}`)
  return warnings.length > 0
}

/** Runs a change, and prints what it has added to the trash. */
export async function withTrashNotice<T>(service: Service, change: () => Promise<T>): Promise<T> {
  await using _notice = await trashNotice(service)
  return await change()
}

/** Returns an object whose disposal prints the items that the trash has got meanwhile. */
export async function trashNotice(service: Service): Promise<AsyncDisposable> {
  // A trash that cannot be listed must not fail the change.
  const list = (): Promise<readonly TrashRow[]> =>
    service.trash({}).then(
      ({ items }) => items,
      () => []
    )
  const before = new Set((await list()).map(({ id }) => id))
  return { [Symbol.asyncDispose]: async () => report((await list()).filter(({ id }) => !before.has(id))) }
}

function report(added: readonly TrashRow[]): void {
  const files = added.filter(({ kind }) => kind !== 'class')
  // A nearly full disk keeps only some of the files, so the notice counts them.
  const what = files.length === 1 ? '1 item' : `${files.length} items`
  if (files.length > 0)
    reportLine(`moved ${what} to the trash for up to ${trashDays} days; see \`violin trash\``)
  for (const { id } of added.filter(({ kind }) => kind === 'class'))
    reportLine(`the results are in the trash; to get them back: violin trash restore ${id}`)
}
