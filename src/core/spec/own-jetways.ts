import type { Jetway } from './spec.ts'

/** Returns whether a jetway opens only on the host that applies it. That command is the consent, so it needs no setting. */
export function isOwnJetway(jetway: Pick<Jetway, 'mode' | 'toInternet'> | undefined): boolean {
  return jetway?.mode === 'ports' || (jetway?.mode === 'nat' && jetway.toInternet === true)
}
