/** Creates a host that founds a mesh, or joins one with an invite. No daemon has to run for this. */
import { existsSync } from 'node:fs'
import { rmdir } from 'node:fs/promises'
import { hostname } from 'node:os'
import { setTimeout } from 'node:timers/promises'
import type { FoundOptions, Founded, JoinOptions, Joined } from '#api/tasks.ts'
import { type Chain, issueFoundingChain, slotOf } from '#core/admission/chain.ts'
import { parseEndpoint } from '#core/admission/endpoint.ts'
import { hostIdOf } from '#core/admission/host-id.ts'
import { invitedNetwork } from '#core/admission/network-invite.ts'
import type { NetworkSubnets } from '#core/admission/network-question.ts'
import { hasOtherSlots } from '#core/admission/slot.ts'
import { resolveNetworkKey, parseToken, type Token } from '#core/admission/token.ts'
import { errorData, isTransient, ViolinError } from '#core/base/errors.ts'
import type { HostId } from '#core/base/ids.ts'
import { isName } from '#core/base/name.ts'
import { type MemberOptions, memberOptionsOf } from '#core/networks/join-options.ts'
import { encodeRenewRequest, needsRenewal } from '#core/records/renewal.ts'
import { clockToleranceMs } from '#core/records/set.ts'
import { parseAddress } from '#mesh/addresses.ts'
import { never } from '#core/admission/never.ts'
import { isForwarding } from '../local/ip-forwarding.ts'
import { crypto, freshSeed, publicKeyOfSeed, signerOf } from '../local/crypto.ts'
import { saveDialHints } from '../local/dial-hints-file.ts'
import {
  assertNotInitialised,
  dropJoinKey,
  loadIdentity,
  loadJoinKey,
  saveJoinKey,
  readNetworkKey,
  rootKeyFile,
  saveIdentity,
  saveListen
} from '../local/identity.ts'
import { freeListen, isTaken } from '../local/listen-port.ts'
import { joinPatienceMs, pendingJoin, savePendingJoins } from '../local/pending-joins-file.ts'
import { defaultListen, defaultPorts } from '../local/ports.ts'
import { withPeerId, addressesWithPeerId } from '../peers/known-peers.ts'
import { redeemInvite, type Request } from './join-client.ts'
import { renewedChain } from './renewal-client.ts'

const maxBusyPauseMs = 5_000

/** Throws ViolinError if this host cannot use the subnets of a private network. */
export type SubnetCheck = (subnets: NetworkSubnets, options: MemberOptions) => Promise<void>

/** Creates the keys of a new mesh and of its first host, an admin. Throws `already-initialised`. */
export async function foundMesh(dir: string, options: FoundOptions): Promise<Founded> {
  await assertNotInitialised(dir)
  const name = nameOf(options.name)
  const listen = await chooseListen(options)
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

/**
 * Joins the mesh of a token through any member at its addresses. A member of that mesh keeps its identity, and only
 * stores the addresses for its daemon. Throws ViolinError with the reason.
 */
export async function joinMesh(
  dir: string,
  text: string,
  options: JoinOptions,
  checkSubnets: SubnetCheck = () => Promise.resolve()
): Promise<Joined> {
  const token = parseToken(text.trim(), crypto, publicKeyOfSeed)
  if (token instanceof ViolinError) throw token
  const former = await formerJoin(dir, token)
  if (former !== null) {
    await saveDialHints(dir, { via: parseEndpoints(options.via), ofInvite: token.addresses }).catch(
      (error: unknown) => {
        // A script that repeats its join at each boot must still start the daemon on a full disk.
        if (errorData(error).code !== 'disk-full' || former.otherInvite === true) throw error
      }
    )
    return withFreePort(dir, former, options)
  }
  try {
    return await createMember(dir, token, text.trim(), options, checkSubnets)
  } catch (error: unknown) {
    // The task of a killed command continues, and may have finished first.
    const other = await formerJoin(dir, token)
    if (other === null) throw error
    return other
  }
}

/** Stores addresses for the daemon of a member to dial. Throws ViolinError `not-initialised`, `usage`. */
export async function saveVia(dir: string, via: readonly string[] = []): Promise<object> {
  await loadIdentity(dir)
  await saveDialHints(dir, { via: parseEndpoints(via), ofInvite: [] })
  return {}
}

/** Throws ViolinError `token-expired`. */
export function assertNotExpired(token: Token): void {
  if (token.invite.redeemBy + clockToleranceMs < Date.now()) {
    throw new ViolinError(
      'token-expired',
      `the invite expired on ${new Date(token.invite.redeemBy).toISOString()}`,
      'ask an admin of the mesh for a new invite'
    )
  }
}

async function createMember(
  dir: string,
  token: Token,
  text: string,
  options: JoinOptions,
  checkSubnets: SubnetCheck
): Promise<Joined> {
  await assertNotInitialised(dir)
  assertNotExpired(token)
  const wanted = nameOf(options.name)
  const givenKey = options.networkKey === undefined ? null : await readNetworkKey(options.networkKey)
  const networkKey = resolveNetworkKey(token, givenKey, crypto)
  if (networkKey instanceof ViolinError) throw networkKey
  const listen = await chooseListen(options)
  const announce = parseEndpoints(options.announce)
  const addresses = [...parseEndpoints(options.via), ...token.addresses]
  const joining = options.network && { ...options.network, ...networkOf(token) }
  // Options that the daemon would reject must not leave a member behind.
  const member = joining && memberOptionsOf(joining, null, isForwarding('ipv4'))
  const network = member && {
    ip: member.ip,
    assertUsable: (subnets: NetworkSubnets) => checkSubnets(subnets, member)
  }
  const { hostSeed, answer, through, address } = await withJoinKey(dir, async (seed) => {
    const host = { seed, signer: signerOf(seed), name: wanted, networkKey, network }
    const redeemed = await whileBusy(() => redeemInvite(token, host, addresses, confirmedMembership))
    return { ...redeemed, hostSeed: seed }
  })
  const { chain, name } = answer
  // Before the identity, so that no daemon of this host can start without them.
  await savePendingJoins(dir, joining === undefined ? [] : [pendingJoin(joining)])
  await saveIdentity(dir, {
    name,
    mesh: token.root,
    listen,
    announce,
    ports: defaultPorts,
    hostSeed,
    ownerSeed: freshSeed(),
    networkKey,
    membership: chain.bytes,
    // Only addresses with a peer id can be stored, because a stored address must belong to a known member.
    addresses: [...new Set([withPeerId(through, address), ...addressesWithPeerId(token.addresses)])],
    ...(hasOtherSlots(token.invite) ? { invite: text } : {})
  })
  await dropJoinKey(dir)
  return { id: hostIdOf(chain.subject), name, mesh: token.root, through, listen, ...networkOf(token) }
}

function networkOf(token: Token): Pick<Joined, 'invitedTo'> {
  const invitedTo = invitedNetwork(token)
  return invitedTo === null ? {} : { invitedTo }
}

/** Returns the result of an earlier join of the invite's mesh; null: the folder has no such host. */
async function formerJoin(dir: string, token: Token): Promise<Joined | null> {
  const identity = await loadIdentity(dir).catch(() => null)
  if (identity === null || identity.mesh !== token.root) return null
  const { id, name, mesh, listen, chain } = identity
  const link = chain.path.at(-1)
  const through = hostIdOf(link?.kind === 'joined' ? link.witness : token.invite.issuer)
  const isOther = slotOf(chain)?.token !== token.invite.subject
  return {
    id,
    name,
    mesh,
    through,
    listen,
    repeated: true,
    ...networkOf(token),
    ...(isOther && { otherInvite: true })
  }
}

/** With `anyPort`, moves a host that has already joined to another port if its own is taken. */
async function withFreePort(dir: string, joined: Joined, options: JoinOptions): Promise<Joined> {
  if (options.anyPort !== true || !(await isTaken(joined.listen))) return joined
  const listen = await chooseListen(options)
  await saveListen(dir, listen)
  return { ...joined, listen }
}

/**
 * Stores the host key before a member sees it. If the command is killed, the next one then gets the same slot, which may
 * be the only one of the invite.
 */
async function withJoinKey<T>(dir: string, redeem: (seed: Uint8Array) => Promise<T>): Promise<T> {
  const stored = await loadJoinKey(dir)
  const seed = stored ?? freshSeed()
  const isNewFolder = !existsSync(dir)
  if (stored === null) await saveJoinKey(dir, seed)
  try {
    return await redeem(seed)
  } catch (error: unknown) {
    // A key that stayed would be copied with an image of this disk.
    if (stored === null && errorData(error).code !== 'timeout') await dropJoinKey(dir)
    // Fails if the key stays.
    if (isNewFolder) await rmdir(dir).catch(() => undefined)
    throw error
  }
}

/** Repeats a request while members accept connections, but do not answer. */
async function whileBusy<T>(request: () => Promise<T>): Promise<T> {
  const deadline = performance.now() + joinPatienceMs
  let busy: unknown = null
  for (;;) {
    try {
      return await request()
    } catch (error: unknown) {
      if (errorData(error).code === 'timeout') busy = error
      if (busy === null || !isTransient(error)) throw error
      if (performance.now() > deadline) throw busy
      // At random, so that hosts that started together spread out.
      await setTimeout(Math.random() * maxBusyPauseMs)
    }
  }
}

/** Returns the new membership after an admin renewed it; unchanged if the member reaches no admin. */
async function confirmedMembership(joined: Chain, request: Request): Promise<Chain> {
  if (!needsRenewal(joined)) return joined
  try {
    return renewedChain(joined, await request(encodeRenewRequest(joined)))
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

async function chooseListen({ anyPort, listen }: FoundOptions): Promise<readonly string[]> {
  if (anyPort !== true) return listenOf(listen)
  if (listen === undefined) return freeListen()
  if (!(await isTaken(listenOf(listen)))) return listenOf(listen)
  throw new ViolinError(
    'port-taken',
    `${listen.join(' or ')} is in use by another program`,
    'omit --listen, or choose another port'
  )
}

/** Returns the addresses of `--listen`, or the default ones. Throws ViolinError `usage`. */
export function listenOf(addresses: readonly string[] | undefined): readonly string[] {
  if (addresses === undefined || addresses.length === 0) return defaultListen
  return addresses.map(parseListen).map((address) => {
    if (/^\/ip[46]\/[^/]+\/tcp\/\d+$/.test(address)) return address
    throw invalidListen(address)
  })
}

/** Returns the multiaddr for one `--listen`, which can also be an IP address with a port. Throws ViolinError `usage`. */
export function parseListen(text: string): string {
  if (text.startsWith('/')) {
    parseAddress(text)
    return text
  }
  const address = parseEndpoint(text)
  if (address === null || !address.startsWith('/ip')) throw invalidListen(text)
  return address
}

function invalidListen(text: string): ViolinError {
  return new ViolinError(
    'usage',
    `${JSON.stringify(text.slice(0, 200))} is not a valid listen address`,
    'write it as 0.0.0.0:4780 or [::]:4780'
  )
}
