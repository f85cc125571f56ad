/**
 * Detects a second daemon with this host's key. If a host receives a record that has its own signature but is not in
 * its store, then the host was restored from a backup, or another daemon uses its key.
 */
import { errorData, ViolinError } from '#core/base/errors.ts'
import type { PublicKey } from '#core/base/ids.ts'
import type { Log } from '#core/base/log.ts'
import type { Host } from '../peers/host.ts'
import type { Records } from '../records/records.ts'

/** Delay before this host publishes its record again. Relays forward no faster (`msPerAuthorRecord`). */
const republishAfterMs = 5_000
/** A restored host corrects itself once or twice; two daemons with one key never stop. */
const maxCorrections = 4
/** Older corrections do not count, ms. */
const correctionWindowMs = 120_000

const remedy =
  'on the clone, run `violin rejoin TOKEN --name NAME` with a new invite; if the other is not yours, the key was stolen (docs/guides/keys.md)'

export function duplicateIdentityError(): ViolinError {
  return new ViolinError('refused', 'another daemon uses the key of this host', remedy)
}

/** Counts how often this host had to supersede a record with its own signature. */
export class Corrections {
  #times: number[] = []

  /** Notes a correction; returns the number of recent ones. */
  add(): number {
    this.#times = [...this.#recent(), performance.now()]
    return this.#times.length
  }

  /** Throws ViolinError `refused` if another daemon seems to use this host's key, for which a change would apply too. */
  assertUnique(): void {
    if (this.#recent().length > 1) throw duplicateIdentityError()
  }

  #recent(): number[] {
    return this.#times.filter((at) => performance.now() - at < correctionWindowMs)
  }
}

export interface DuplicateIdentityParts {
  readonly corrections: Corrections
  /** The host's own key. */
  readonly self: PublicKey
  readonly records: Pick<Records, 'onChange' | 'hasSignedOwnRecord'>
  /** Publishes this host's record if the current one differs; returns whether it did. */
  readonly publish: () => Promise<boolean>
  /** Warns the operator. */
  readonly warn: (text: string) => void
  readonly log: Log
  /** Default: {@link republishAfterMs}. */
  readonly republishAfterMs?: number
}

/**
 * Supersedes records of this host that another daemon signed, and warns if such records keep arriving. Runs until the
 * returned function is called.
 */
export function watchDuplicateIdentity({
  corrections,
  self,
  records,
  publish,
  warn,
  log,
  republishAfterMs: delayMs
}: DuplicateIdentityParts): () => void {
  let timer: NodeJS.Timeout | null = null
  const republish = async (): Promise<void> => {
    timer = null
    const isForeign = !records.hasSignedOwnRecord
    if ((await publish()) && isForeign && corrections.add() === maxCorrections)
      warn(`another daemon uses the key of this host; ${remedy}`)
  }
  const unlisten = records.onChange((changed) => {
    if (timer !== null || !changed.some(({ kind, author }) => kind === 'host' && author === self)) return
    timer = setTimeout(() => {
      republish().catch((error: unknown) =>
        log.debug('publishing the record of this host failed', { reason: errorData(error).message })
      )
    }, delayMs ?? republishAfterMs)
  })
  return () => {
    unlisten()
    if (timer !== null) clearTimeout(timer)
  }
}

/**
 * Gives a restored host the name that it got after its backup, because its private networks use that name. Runs until
 * the returned function is called.
 */
export function followFormerName(
  host: Host,
  records: Records,
  log: Log,
  publish: () => Promise<unknown>
): () => void {
  const { name: storedName, host: key } = host.identity
  const startedAt = records.now
  return records.onChange((changed) => {
    const own = records.set.get('host', key.publicKey, '')
    if (own === null || !changed.includes(own) || own.issuedAt >= startedAt) return
    // A name that the operator chose since this daemon's start stays.
    if (own.body.name === storedName || host.identity.name !== storedName) return
    host
      .rename(own.body.name)
      .then(publish)
      .catch((error: unknown) => log.warn('former name not stored', { reason: errorData(error).message }))
  })
}
