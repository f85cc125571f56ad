import type { CreatedInvite } from '#api/results.ts'
import { reportLine } from '#terminal/print.ts'

/** Warns the inviter of the other private networks that the invited hosts can join. */
export function warnOfOpenNetworks({ otherOpenNetworks = [] }: CreatedInvite): void {
  if (otherOpenNetworks.length === 0) return
  reportLine(`warning: invited hosts can also join ${otherOpenNetworks.join(', ')}`)
  reportLine('to prevent that, the owner sets `admit: approved` in the file of the network')
}
