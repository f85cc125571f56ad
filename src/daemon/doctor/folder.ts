/** Checks the folder of a host: its identity and settings, and the port and disk space that they need. */
import { existsSync } from 'node:fs'
import { readdir, statfs } from 'node:fs/promises'
import { dirname, join, resolve } from 'node:path'
import { diagnosisOf } from '#core/base/diagnosis.ts'
import { found, passed } from '#core/status/problems/check.ts'
import { isServing } from '#api/client.ts'
import { errorData } from '#core/base/errors.ts'
import { type Identity, loadIdentity, loadRootSeed, rootKeyFile } from '../local/identity.ts'
import { unblockRemedy } from '#core/doors/exit-guard.ts'
import { doorLeaseMs } from '../doors/lease.ts'
import { currentGateway, isGuarded } from '../exits/guard.ts'
import { findReadableSecrets } from '../local/key-permissions.ts'
import { listenError } from '../local/listen-port.ts'
import { defaultListen } from '../local/ports.ts'
import { readSettings } from '../local/settings-task.ts'
import type { Settings } from '../local/settings.ts'
import { type JailRecord, readJail } from '../slices/start.ts'
import { limited } from './check.ts'
import { checkJails } from './jails.ts'
import { checkNeighbourTables } from './neighbour-tables.ts'
import type { Check, FolderState } from '#api/results.ts'
import type { WallTime } from '#core/base/ids.ts'
import { describeGap } from '#core/spec/driver-gaps.ts'
import { assertWritable } from '#process/files/writable.ts'
import { busyboxPath } from '#process/guest-system.ts'
import { isAlive } from '#process/process-id.ts'
import { missingRenewal } from '#core/records/renewal.ts'

/** Minimum free disk space. A host writes little, but must not lose the records that it signs. */
const minFreeMiB = 64
const minFreeInodes = 1_024

export interface FolderChecks {
  /** Null: it has no readable identity. */
  readonly name: string | null
  readonly checks: readonly Check[]
  /** The settings that a daemon would use; null: it would not start. */
  readonly settings: Settings | null
}

export async function checkFolder(dir: string): Promise<FolderChecks> {
  const [identity, identityCheck] = await readIdentity(dir)
  const [settings, settingsCheck] = await checkSettings(dir)
  const keys = identity === null ? [] : [await rootKey(dir), await secrets(dir)]
  const port = await meshPort(dir, identity?.listen ?? defaultListen)
  const checks = [identityCheck, ...keys, settingsCheck, port, await disk(dir), ...(await unwatchedExit(dir))]
  const jails = checkJails(settings?.limits.withoutJail ?? false, await runningSlices(dir))
  return { name: identity?.name ?? null, checks: [...checks, ...jails], settings }
}

/** Returns what the folder shows without a daemon. */
export async function folderState(dir: string): Promise<FolderState> {
  const { name, checks } = await checkFolder(dir)
  const slices = (await runningSlices(dir)).length
  const system = existsSync(busyboxPath)
    ? []
    : [
        found('guest-system-missing', 'guest system', {
          detail: 'it is missing, so no machine can run here',
          remedy: describeGap('guest-system').remedy
        })
      ]
  const tables = slices === 0 ? [] : [await checkNeighbourTables()]
  return { name, checks: [...checks, ...system, ...tables], slices }
}

async function runningSlices(dir: string): Promise<JailRecord[]> {
  const homes = await readdir(join(dir, 'slices')).catch(() => [])
  const jails = await Promise.all(homes.map((home) => readJail(join(dir, 'slices', home))))
  return jails.filter((jail) => jail !== null).filter(isAlive)
}

/** Returns a folder, or the nearest one above it that exists. */
export function existingFolder(dir: string): string {
  const folder = resolve(dir)
  return existsSync(folder) ? folder : existingFolder(dirname(folder))
}

async function readIdentity(dir: string): Promise<readonly [Identity | null, Check]> {
  try {
    const identity = await loadIdentity(dir)
    const overdue = missingRenewal(identity.chain, Date.now() as WallTime)
    if (overdue !== null) return [identity, found('membership-ending', 'identity', overdue)]
    return [identity, passed('identity', `${identity.name}, in ${dir}`)]
  } catch (error: unknown) {
    const { code } = errorData(error)
    const isIntact = code === 'not-initialised' || code === 'needs-root'
    return [null, found(isIntact ? 'no-identity' : 'identity-damaged', 'identity', diagnosisOf(error))]
  }
}

async function checkSettings(dir: string): Promise<readonly [Settings | null, Check]> {
  const path = join(dir, 'settings.json')
  try {
    const settings = await readSettings(dir)
    if (settings.error !== null)
      return [
        settings,
        found('settings-invalid', 'settings', {
          detail: settings.notice ?? '',
          remedy: settings.error.remedy
        })
      ]
    return [settings, passed('settings', existsSync(path) ? `${path} is valid` : 'the defaults apply')]
  } catch (error: unknown) {
    return [null, found('settings-invalid', 'settings', diagnosisOf(error))]
  }
}

async function rootKey(dir: string): Promise<Check> {
  const path = rootKeyFile(dir)
  if (!existsSync(path)) return passed('root key', 'not on this host')
  if ((await loadRootSeed(dir)) === null)
    return found('root-key-damaged', 'root key', {
      detail: `${path} is damaged`,
      remedy: 'restore it from a backup, or remove it (docs/guides/keys.md)'
    })
  const remedy = 'move it to offline storage (docs/guides/keys.md)'
  return { ...limited('root key', `stored in ${path}`, remedy), forMeshes: true }
}

async function secrets(dir: string): Promise<Check> {
  const exposed = await findReadableSecrets(dir)
  return exposed === null
    ? passed('secrets', 'readable only by their owner')
    : found('secrets-exposed', 'secrets', exposed)
}

async function meshPort(dir: string, listen: readonly string[]): Promise<Check> {
  if (await isServing(dir)) return passed('mesh port', `${listen[0] ?? ''} is in use (a daemon runs here)`)
  for (const address of listen) {
    const code = await listenError(address)
    // The daemon also runs on a machine without IPv6.
    if (code === null || (code !== 'EADDRINUSE' && address.startsWith('/ip6/::/'))) continue
    const problem =
      code === 'EADDRINUSE'
        ? 'is in use'
        : code === 'EACCES'
          ? 'needs root'
          : 'is not an address of this host'
    const remedy = existsSync(join(dir, 'identity'))
      ? `change "listen" in ${join(dir, 'identity', 'host.json')}`
      : 'choose another: violin init --listen /ip4/0.0.0.0/tcp/PORT'
    return found('mesh-port-unusable', 'mesh port', { detail: `${address} ${problem}`, remedy })
  }
  return passed('mesh port', `${listen[0] ?? ''} is free`)
}

/** Returns a failed check if this host uses an exit and no daemon runs. A daemon reports the exit itself. */
async function unwatchedExit(dir: string): Promise<readonly Check[]> {
  if (!isGuarded(dir) || (await isServing(dir))) return []
  const detail =
    (await currentGateway().catch(() => null)) === null
      ? 'traffic to the Internet is blocked, because this host uses an exit and no daemon runs'
      : `traffic to the Internet will be blocked within ${doorLeaseMs / 1_000} s, because this host uses an exit and no daemon runs`
  return [found('exit-blocked', 'exit', { detail, remedy: unblockRemedy })]
}

async function disk(dir: string): Promise<Check> {
  const folder = existingFolder(dir)
  try {
    assertWritable(folder)
  } catch (error: unknown) {
    return found(
      errorData(error).code === 'disk-full' ? 'host-disk-full' : 'host-disk-unwritable',
      'disk',
      diagnosisOf(error)
    )
  }
  const { bavail, bsize, files, ffree } = await statfs(folder)
  // A file system without a limit of inodes reports none.
  if (files > 0 && ffree < minFreeInodes)
    return found('host-disk-full', 'disk', {
      detail: `${ffree} inodes free for ${dir}`,
      remedy: `delete some files: df -i ${folder}`
    })
  const freeMiB = Math.floor((bavail * bsize) / 2 ** 20)
  const detail = `${freeMiB} MiB free for ${dir}`
  return freeMiB >= minFreeMiB
    ? passed('disk', detail)
    : found('host-disk-full', 'disk', { detail, remedy: `free disk space: df -h ${folder}` })
}
