/** Creates the parts that admit and revoke hosts. */
import type { Service } from '#api/contract.ts'
import type { Progress } from '#api/results.ts'
import { AdmittedHosts } from '../peers/admitted-hosts.ts'
import type { HostParts } from '../peers/host-parts.ts'
import { Admins } from './admins.ts'
import { CloneCheck } from './clone-check.ts'
import { Corrections, watchDuplicateIdentity } from './duplicate-identity.ts'
import { HintDialler } from './hint-dialler.ts'
import { Invites } from './invites.ts'
import { JoinServer } from './join-server.ts'
import { JoinTimes } from './join-times.ts'
import { KnownJoins } from './known-joins.ts'
import type { RecordRenewalParts } from './record-renewal.ts'
import { Renewal } from './renewal.ts'
import { Revocations } from './revocations.ts'
import { SlotRecovery } from './slot-recovery.ts'

type Needs = HostParts<'dir' | 'host' | 'records' | 'store' | 'mesh' | 'peers' | 'eventLog' | 'log'>

export interface Membership {
  readonly admins: Admins
  readonly admittedHosts: AdmittedHosts
  readonly hintDialler: HintDialler
  readonly invites: Invites
  readonly joinTimes: JoinTimes
  readonly revocations: Revocations
  readonly corrections: Corrections
  /** Makes a change, unless it would also apply to another daemon with this host's key. */
  readonly unlessCloned: (change: AsyncIterable<Progress>) => AsyncGenerator<Progress, void, void>
  readonly api: Pick<Service, 'invites' | 'cancelInvite' | 'admins'>
}

export function createMembership(needs: Needs): Membership {
  const { host, records, store } = needs
  const knownJoins = new KnownJoins(store, records.set, host.identity.host.publicKey)
  const joinTimes = new JoinTimes(needs)
  const admins = new Admins(needs)
  const admittedHosts = new AdmittedHosts(needs)
  const joinServer = new JoinServer({ ...needs, admins, admittedHosts, knownJoins, joinTimes })
  const revocations = new Revocations({ ...needs, admittedHosts, joinServer, knownJoins })
  const corrections = new Corrections()
  const cloneCheck = new CloneCheck({ ...needs, corrections })
  const invites = new Invites({ ...needs, revocations, joinServer })
  return {
    admins,
    admittedHosts,
    hintDialler: new HintDialler(needs),
    joinTimes,
    corrections,
    invites,
    revocations,
    async *unlessCloned(change) {
      await cloneCheck.assertUnique()
      yield* change
    },
    api: {
      invites: async ({ cancel }) => (cancel === undefined ? invites.list() : invites.cancelById(cancel)),
      cancelInvite: ({ token }) => invites.cancel(token).then(() => ({})),
      admins: async ({ add }) => (add === undefined ? admins.list() : admins.promote(add))
    }
  }
}

/**
 * Keeps this host's own membership valid. `publish` publishes the host's record. Returns the check that must run every
 * minute.
 */
export async function keepMembership(
  needs: Needs & Pick<Membership, 'admins' | 'corrections' | 'hintDialler'>,
  { publish, inTurn }: { readonly publish: () => Promise<boolean> } & Pick<RecordRenewalParts, 'inTurn'>,
  cleanup: AsyncDisposableStack
): Promise<() => void> {
  const { host, records, mesh, eventLog, log, admins, corrections, hintDialler } = needs
  cleanup.defer(() => hintDialler.close())
  void hintDialler.dial()
  const renewal = new Renewal({ ...needs, inTurn, onMembershipChanged: publish })
  const onMembershipChanged = (): Promise<unknown> => publish().then(() => renewal.records.renewViolins())
  renewal.watchAdmins()
  admins.onPromoted(onMembershipChanged)
  const slotRecovery = await SlotRecovery.load({ ...needs, onMembershipChanged })
  const warn = (text: string): void => eventLog.add('key-twice', null, text)
  cleanup.defer(
    watchDuplicateIdentity({ self: host.identity.host.publicKey, records, publish, warn, log, corrections })
  )
  return () => {
    void slotRecovery.check(mesh.members().length === 0)
    void renewal.check()
  }
}
