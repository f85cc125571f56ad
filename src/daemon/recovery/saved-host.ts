/** Reads the keys and the membership of the host in a recovery file. */
import * as z from 'zod'
import type { Recovery, RecoverySummary } from '#api/recovery.ts'
import { type Chain, isInvalidChain, verifyChain } from '#core/admission/chain.ts'
import { hostIdOf } from '#core/admission/host-id.ts'
import { unhex } from '#core/base/derive.ts'
import { ViolinError } from '#core/base/errors.ts'
import { hex256, type PublicKey } from '#core/base/ids.ts'
import { isName } from '#core/base/name.ts'
import { savedClassNames } from '../classes/saved.ts'
import { crypto, publicKeyOfSeed } from '../local/crypto.ts'
import { knownVersion, versionName } from '../local/folder-version.ts'
import { isFurtherOwnerName } from '../local/identity.ts'
import { parseJsonBytes } from '../local/wire.ts'
import { damagedFile } from './file.ts'

const hostFile = z.object({ name: z.string().refine(isName), mesh: z.string().regex(hex256) })

export interface SavedHost {
  readonly summary: RecoverySummary
  readonly chain: Chain
  readonly hostSeed: Uint8Array
  readonly rootSeed: Uint8Array | null
  readonly networkKey: Uint8Array | null
  readonly ownerSeeds: readonly Uint8Array[]
}

/** Throws ViolinError `refused` for a later release, or an invalid key or membership; `path` names the file in errors. */
export function readSavedHost(content: Recovery, path: string): SavedHost {
  const { identity, writtenAt } = content
  const invalid = (name: string): ViolinError => damagedFile(path, `identity/${name} in it is not valid`)
  const bytesOf = (name: string): Buffer => Buffer.from(identity[name] ?? '', 'base64')
  const seedOf = (name: string): Uint8Array => {
    const seed = unhex(bytesOf(name).toString().trim())
    if (seed?.length !== 32) throw invalid(name)
    return seed
  }
  const optionalSeed = (name: string): Uint8Array | null => (name in identity ? seedOf(name) : null)
  knownVersion(versionName in identity ? bytesOf(versionName).toString() : null, path)
  const host = hostFile.safeParse(parseJsonBytes(bytesOf('host.json'))).data
  if (host === undefined) throw invalid('host.json')
  const hostSeed = seedOf('host.key')
  const chain = verifyChain(new Uint8Array(bytesOf('membership')), host.mesh as PublicKey, crypto)
  if (isInvalidChain(chain) || chain.subject !== publicKeyOfSeed(hostSeed)) throw invalid('membership')
  const rootSeed = optionalSeed('root.key')
  if (rootSeed !== null && publicKeyOfSeed(rootSeed) !== chain.root) throw invalid('root.key')
  const further = Object.keys(identity).filter(isFurtherOwnerName)
  const ownerSeeds = ['owner.key', ...further].map(seedOf)
  const classes = savedClassNames(content)
  const summary = {
    ...(classes.length > 0 && { classes }),
    id: hostIdOf(chain.subject),
    name: host.name,
    writtenAt,
    hasRootKey: rootSeed !== null,
    ownerKeys: [...new Set(ownerSeeds.map((seed) => publicKeyOfSeed(seed)))]
  }
  return { summary, chain, hostSeed, rootSeed, networkKey: optionalSeed('network.key'), ownerSeeds }
}

export function revokedHost({ summary }: SavedHost, path: string): ViolinError {
  return new ViolinError(
    'revoked',
    `${path} is the file of ${summary.name}, which was revoked`,
    'use the file of its successor, or join with a new invite and run `violin up FILE` for each topology file'
  )
}
