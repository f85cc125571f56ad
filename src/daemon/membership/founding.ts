/** Creates a host that founds a mesh, or joins one with an invite. No daemon has to run for this. */
import { hostname } from 'node:os'
import type { FoundOptions, Founded, JoinOptions, Joined } from '#api/tasks.ts'
import { type Chain, issueFoundingChain } from '#core/admission/chain.ts'
import { parseEndpoint } from '#core/admission/endpoint.ts'
import { hostIdOf } from '#core/admission/host-id.ts'
import { hasOtherSlots } from '#core/admission/slot.ts'
import { resolveNetworkKey, parseToken } from '#core/admission/token.ts'
import { ViolinError } from '#core/base/errors.ts'
import type { HostId } from '#core/base/ids.ts'
import { isName } from '#core/base/name.ts'
import { encodeRenewRequest } from '#core/records/renewal.ts'
import { clockToleranceMs } from '#core/records/set.ts'
import { parseAddress } from '#mesh/addresses.ts'
import { never } from '#core/admission/link.ts'
import { crypto, freshSeed, publicKeyOfSeed, signerOf } from '../local/crypto.ts'
import {
  assertNotInitialised,
  dropJoinKey,
  loadJoinKey,
  saveJoinKey,
  defaultListen,
  defaultPorts,
  readNetworkKey,
  rootKeyFile,
  saveIdentity
} from '../local/identity.ts'
import { freeListen } from '../local/listen-port.ts'
import { withPeerId, addressesWithPeerId } from '../peers/known-peers.ts'
import { type JoinIdentity, redeemInvite, requestAsNonMember } from './join-client.ts'
import { renewedChain } from './renewal-client.ts'

/** Creates the keys of a new mesh and of its first host, an admin. Throws `already-initialised`. */
export async function foundMesh(dir: string, options: FoundOptions): Promise<Founded> {
  await assertNotInitialised(dir)
  const name = nameOf(options.name)
  const listen =
    options.anyPort === true && options.listen === undefined ? await freeListen() : listenOf(options.listen)
  const announce = parseEndpoints(options.announce)
  const networkKey =
    options.networkKey === undefined
      ? null
      : options.networkKey === 'new'
        ? freshSeed()
        : await readNetworkKey(options.networkKey)
  const rootSeed = freshSeed()
  const hostSeed = freshSeed()
  const root = signerOf(rootSeed)
  const host = signerOf(hostSeed).publicKey
  const chain = issueFoundingChain(root, host, never, crypto)
  await saveIdentity(dir, {
    name,
    mesh: root.publicKey,
    listen,
    announce,
    ports: defaultPorts,
    rootSeed,
    hostSeed,
    ownerSeed: freshSeed(),
    networkKey,
    membership: chain.bytes
  })
  return { id: hostIdOf(host), name, mesh: root.publicKey, rootKeyFile: rootKeyFile(dir), listen }
}

/**
 * Returns the id that this host will have after joining, for an invite that only it can use (`violin invite --for`).
 * Creates the host's key if necessary. Throws ViolinError if the folder already has a host.
 */
export async function prepareJoin(dir: string): Promise<{ readonly id: HostId }> {
  await assertNotInitialised(dir)
  const stored = await loadJoinKey(dir)
  const seed = stored ?? freshSeed()
  if (stored === null) await saveJoinKey(dir, seed)
  return { id: hostIdOf(signerOf(seed).publicKey) }
}

/** Joins the mesh of a token through any member at its addresses. Throws ViolinError with the reason. */
export async function joinMesh(dir: string, text: string, options: JoinOptions): Promise<Joined> {
  const token = parseToken(text.trim(), crypto, publicKeyOfSeed)
  if (token instanceof ViolinError) throw token
  await assertNotInitialised(dir)
  if (token.invite.redeemBy + clockToleranceMs < Date.now()) {
    throw new ViolinError(
      'token-expired',
      `the invite expired on ${new Date(token.invite.redeemBy).toISOString()}`,
      'ask an admin of the mesh for a new invite'
    )
  }
  const name = nameOf(options.name)
  const givenKey = options.networkKey === undefined ? null : await readNetworkKey(options.networkKey)
  const networkKey = resolveNetworkKey(token, givenKey, crypto)
  if (networkKey instanceof ViolinError) throw networkKey
  const hostSeed = (await loadJoinKey(dir)) ?? freshSeed()
  const listen = listenOf(options.listen)
  const announce = parseEndpoints(options.announce)
  const host = signerOf(hostSeed)
  const { answer, through, address } = await redeemInvite(
    token,
    { seed: hostSeed, signer: host, name, networkKey },
    [...parseEndpoints(options.via), ...token.addresses]
  )
  const identity = { meshId: token.root, hostSeed, networkKey }
  const membership = await confirmedMembership(identity, answer, withPeerId(through, address))
  await saveIdentity(dir, {
    name,
    mesh: token.root,
    listen,
    announce,
    ports: defaultPorts,
    hostSeed,
    ownerSeed: freshSeed(),
    networkKey,
    membership: membership.bytes,
    // Only addresses with a peer id can be stored, because a stored address must belong to a known member.
    addresses: [...new Set([withPeerId(through, address), ...addressesWithPeerId(token.addresses)])],
    ...(hasOtherSlots(token.invite) ? { invite: text.trim() } : {})
  })
  await dropJoinKey(dir)
  return { id: hostIdOf(host.publicKey), name, mesh: token.root, through, listen }
}

/**
 * Returns the new membership after an admin renewed it. If the member at `address` reaches no admin, returns it
 * unchanged.
 */
async function confirmedMembership(identity: JoinIdentity, joined: Chain, address: string): Promise<Chain> {
  try {
    const { answer } = await requestAsNonMember(identity, [address], async (request) =>
      renewedChain(joined, await request(encodeRenewRequest(joined)))
    )
    return answer
  } catch (error: unknown) {
    // The daemon retries the renewal every minute.
    if (error instanceof ViolinError) return joined
    throw error
  }
}

/** Returns the name of a new host; default: the machine's. Throws ViolinError `usage`. */
export function nameOf(requestedName: string | undefined): string {
  if (requestedName !== undefined) {
    if (isName(requestedName)) return requestedName
    throw new ViolinError(
      'usage',
      `${JSON.stringify(requestedName)} is not a valid host name`,
      'use letters, digits and hyphens, as in princeton-2'
    )
  }
  const systemName =
    hostname()
      .toLowerCase()
      .split('.')[0]
      ?.replaceAll(/[^a-z0-9-]/g, '-')
      .replaceAll(/^-+|-+$/g, '') ?? ''
  return isName(systemName) ? systemName : 'host'
}

/** Returns the multiaddrs of addresses as people write them. Throws ViolinError `usage`. */
export function parseEndpoints(texts: readonly string[] = []): readonly string[] {
  return texts.map((text) => {
    const address = parseEndpoint(text)
    if (address !== null) return address
    throw new ViolinError(
      'usage',
      `${JSON.stringify(text.slice(0, 200))} is not an address`,
      'write it as 203.0.113.5:4780, [2001:db8::5]:4780 or office.example.org'
    )
  })
}

/** Returns the addresses of `--listen`, or the default ones. Throws ViolinError `usage`. */
export function listenOf(addresses: readonly string[] | undefined): readonly string[] {
  if (addresses === undefined || addresses.length === 0) return defaultListen
  for (const address of addresses) {
    parseAddress(address)
    if (!/^\/ip[46]\/[^/]+\/tcp\/\d+$/.test(address))
      throw new ViolinError(
        'usage',
        `${address} is not a valid listen address`,
        'write it as /ip4/0.0.0.0/tcp/4780'
      )
  }
  return addresses
}
