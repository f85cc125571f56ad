/** Joins in place of a mesh that has only this host, such as the one that the first `violin up` creates. */
import { isServing } from '#api/client.ts'
import type { Joined, JoinOptions, SoleMesh } from '#api/tasks.ts'
import { runDaemonTask } from '#client/base/program.ts'
import { listFirst } from '#core/base/list-first.ts'
import { reportParagraph } from '#terminal/print.ts'
import type { Context } from '../base/context.ts'
import { ensureDaemon, replaceHost } from '../base/setup.ts'
import { chooseLendingAfterReplacement, type LendingFlags } from './lending.ts'

const maxNamedUses = 5

export function describeUses(uses: SoleMesh['uses']): string {
  return listFirst(uses, maxNamedUses)
}

/**
 * Replaces an unused mesh without a question. `confirmLoss` is called for a mesh in use, and must throw unless the
 * operator gives it up. With `yes`, the host lends by default, as a new one does. Throws ViolinError.
 */
export async function replaceOwnMesh(
  context: Context,
  options: JoinOptions & { readonly token: string },
  flags: LendingFlags & { readonly yes?: boolean },
  confirmLoss: (mesh: SoleMesh) => Promise<void>
): Promise<Joined> {
  const { dir, service } = context
  const state = (await isServing(dir)) ? await service.storedState({}) : null
  const mesh = await runDaemonTask('sole-mesh', dir, { token: options.token, state })
  const isInUse = mesh.uses.length > 0
  if (isInUse) await confirmLoss(mesh)
  const mayLend = flags.yes === true
  const storeLending = mayLend ? null : await chooseLendingAfterReplacement(context, flags, !isInUse)
  const { trashed, formerKeys, ...joined } = await replaceHost(context, () =>
    runDaemonTask('replace-mesh', dir, { ...options, givesUp: isInUse, mayLend })
  )
  for (const text of trashed) reportParagraph(text)
  reportParagraph(`this host gave up its own mesh, whose keys are in ${formerKeys}`)
  await storeLending?.()
  if (state !== null) await ensureDaemon(context)
  return joined
}
