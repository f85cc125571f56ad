/** Keeps `save` from replacing the user's files with those of another owner's VIOLIN that has the same name. */
import type { Service } from '#api/contract.ts'
import { reportOtherOwner } from '#client/input/names.ts'
import { errorData, ViolinError } from '#core/base/errors.ts'
import { reportLine } from '#terminal/print.ts'
import { ask, canAsk } from '../../base/questions.ts'

/** Throws ViolinError if a plain name means a VIOLIN in which this host has no role, or if the user declines. */
export async function confirmOwner(
  service: Service,
  name: string,
  flags: Parameters<typeof canAsk>[0]
): Promise<void> {
  const found = await service.ownership({ name }).catch((error: unknown) => {
    // `save` reports a wrong name later.
    if (['unknown-violin', 'usage'].includes(errorData(error).code)) return null
    throw error
  })
  if (found?.name !== name) return
  const { owner, role, isPending, fullName } = found
  const remedy = `if you want its files: violin save ${fullName} DIR`
  if (role === null)
    throw new ViolinError('not-owner', `${name} belongs to ${owner}, and this host has no role in it`, remedy)
  if (!isPending) return reportOtherOwner(found)
  reportLine(`warning: ${name} belongs to ${owner}, and the role of this host is pending`)
  if (canAsk(flags) && (await ask(`Replace your files with those of ${fullName}?`)) !== true)
    throw new ViolinError('refused', 'not confirmed', remedy)
}
