/** All invariants, checked in every run. */
import { bounded } from './bounded.ts'
import { claimsListed } from './claims-listed.ts'
import { converged } from './converged.ts'
import { endedTags } from './ended-tags.ts'
import { endedTerms } from './ended-terms.ts'
import { entitiesUp } from './entities-up.ts'
import { flowing } from './flowing.ts'
import { invites } from './invites.ts'
import type { Invariant } from './invariant.ts'
import { moved } from './moved.ts'
import { noCrossing } from './no-crossing.ts'
import { noFalseDeath } from './no-false-death.ts'
import { noFalseTakeover } from './no-false-takeover.ts'
import { granted } from './granted.ts'
import { noLoop } from './no-loop.ts'
import { noStranger } from './no-stranger.ts'
import { oneCopy } from './one-copy.ts'
import { oneSwitch } from './one-switch.ts'
import { performing } from './performing.ts'
import { sameAsCached } from './same-as-cached.ts'
import { settled } from './settled.ts'
import { shutOut } from './shut-out.ts'
import { stays } from './stays.ts'
import { supersededPorts } from './superseded-ports.ts'
import { unharmed } from './unharmed.ts'

export const invariants: readonly Invariant[] = [
  oneSwitch,
  endedTags,
  endedTerms,
  noLoop,
  granted,
  sameAsCached,
  noCrossing,
  noFalseTakeover,
  noFalseDeath,
  flowing,
  unharmed,
  performing,
  oneCopy,
  converged,
  settled,
  invites,
  noStranger,
  shutOut,
  claimsListed,
  supersededPorts,
  entitiesUp,
  stays,
  moved,
  bounded
]
