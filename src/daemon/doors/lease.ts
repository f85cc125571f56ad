/**
 * Keeps a door open for a limited time without a daemon. A small process, the holder, shares the input of the door's
 * keeper (tools.ts), which therefore outlives the daemon. A daemon renews the lease by keeping the holder's FIFO open.
 *
 *     DIR/doors/DEVICE/
 *       fifo          from the daemon to the holder: `renew` or `end`
 *       lease.json    the door's entity, rules and processes
 */
import { closeSync, constants, existsSync, openSync, writeSync } from 'node:fs'
import { mkdir, readdir, readFile, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import * as z from 'zod'
import { ignoring, ViolinError } from '#core/base/errors.ts'
import { busyboxPath } from '#process/guest-system.ts'
import { findProcess, isAlive, type ProcessId, waitForExit } from '#process/process-id.ts'
import { programPath } from '#process/programs.ts'
import { run, spawn } from '#process/spawn.ts'
import { parseJsonBytes } from '../local/wire.ts'
import type { OwnedTable } from './owned-table.ts'

/** Time for which the interface of a private network stays without a daemon. */
export const doorLeaseMs = 60_000
/** Tests shorten the leases that a daemon starts by this variable. It cannot extend them. */
export const leaseVariable = 'VIOLIN_TEST_LEASE_SECONDS'

/** Folder of the leases in a host's folder. */
const leasesFolder = 'doors'

/**
 * The holder's script. Its input is the FIFO, which ends when no daemon has it open. The holder then opens the FIFO for
 * writing itself, to wait for the next daemon. It disables the interface before the keeper removes the rules. SIGTERM
 * ends the lease, so that the holder does not delay a shutdown.
 */
const holderScript = (): string => `trap '' HUP INT
trap exit TERM
trap 'rm -rf "$2"; ${programPath('ip')} link set "$1" down' EXIT
while :; do
  while read -r word; do [ "$word" = renew ] || exit; done
  read -r -t ${leaseSeconds()} word <>/proc/self/fd/0 && [ "$word" = renew ] || exit
done`

function leaseSeconds(): number {
  const wanted = Number(process.env[leaseVariable])
  return Math.min(doorLeaseMs / 1_000, Number.isInteger(wanted) && wanted > 0 ? wanted : Infinity)
}

interface StoredLease {
  /** Identifies the VIOLIN and the entity. */
  readonly key: string
  readonly rules: readonly string[]
  /** The holder, then the keeper. */
  readonly processes: readonly ProcessId[]
}
const storedLease = z.object({
  key: z.string(),
  rules: z.array(z.string()),
  processes: z.array(z.object({ pid: z.int(), startTicks: z.number() }))
})

export interface LeaseOptions extends Pick<StoredLease, 'key' | 'rules'> {
  /** The host's own folder. */
  readonly folder: string
  readonly device: string
  readonly table: OwnedTable
}

export class Lease {
  readonly device: string
  readonly #folder: string
  readonly #stored: StoredLease
  /** Null: an earlier daemon opened the table. */
  #table: OwnedTable | null = null
  /** Descriptor of the FIFO; null: this daemon no longer renews the lease. */
  #fifo: number | null

  private constructor(folder: string, device: string, fifo: number, stored: StoredLease) {
    this.device = device
    this.#folder = folder
    this.#fifo = fifo
    this.#stored = stored
  }

  /** Starts the holder of a table's lease. Throws errors of the file system. */
  static async start(options: LeaseOptions): Promise<Lease> {
    const { device, table, key, rules } = options
    const folder = join(options.folder, leasesFolder, device)
    const path = join(folder, 'fifo')
    await rm(folder, { recursive: true, force: true })
    await mkdir(folder, { recursive: true, mode: 0o700 })
    await run(busyboxPath, ['mkfifo', '-m', '600', path])
    const fifo = openSync(path, constants.O_RDWR | constants.O_NONBLOCK)
    const input = openSync(path, constants.O_RDONLY)
    // Detached, so that signals of the terminal or the process group do not end it. Only busybox's shell has `read -t`.
    const holder = spawn(busyboxPath, ['sh', '-c', holderScript(), 'sh', device, folder], {
      stdio: [input, 'ignore', 'ignore', table.input],
      detached: true,
      cwd: '/'
    })
    holder.on('error', () => undefined)
    closeSync(input)
    const processes = [holder.pid, table.pid].flatMap((pid) => findProcess(pid ?? 0) ?? [])
    const stored = { key, rules, processes }
    const lease = new Lease(folder, device, fifo, stored)
    lease.#table = table
    try {
      await writeFile(join(folder, 'lease.json'), JSON.stringify(stored))
      return lease
    } catch (error: unknown) {
      await lease.end()
      throw error
    }
  }

  /** Renews and returns the leases that earlier daemons of a host started. Removes the files of those that ended. */
  static async renewAll(hostFolder: string): Promise<readonly Lease[]> {
    const leases: Lease[] = []
    for (const device of await readdir(join(hostFolder, leasesFolder)).catch(() => [])) {
      const folder = join(hostFolder, leasesFolder, device)
      const fifo = openHeldFifo(join(folder, 'fifo'))
      if (fifo === null) {
        await rm(folder, { recursive: true, force: true })
        continue
      }
      send(fifo, 'renew')
      // The daemon may have been killed before it wrote the file. Such a lease matches no door.
      const bytes = await readFile(join(folder, 'lease.json')).catch(() => new Uint8Array())
      const { data = { key: '', rules: [], processes: [] } } = storedLease.safeParse(parseJsonBytes(bytes))
      leases.push(new Lease(folder, device, fifo, data))
    }
    return leases
  }

  get key(): string {
    return this.#stored.key
  }

  /** The firewall rules that are in force; null: their keeper has exited. */
  get rules(): readonly string[] | null {
    return this.#stored.processes.every(isAlive) ? this.#stored.rules : null
  }

  /** Whether the lease lasts. It is false before the holder disables the interface. */
  get isHeld(): boolean {
    return this.rules !== null && existsSync(this.#folder)
  }

  /** Stops renewing the lease. It ends after {@link doorLeaseMs}, unless another daemon renews it. */
  release(): void {
    if (this.#fifo !== null) closeSync(this.#fifo)
    this.#fifo = null
  }

  /** Ends the lease; resolves when the interface and its rules are removed. Throws ViolinError `internal`. */
  async end(): Promise<void> {
    if (this.#fifo !== null) send(this.#fifo, 'end')
    const { processes } = this.#stored
    // The holder first, because it disables the interface.
    await waitForExit(processes.slice(0, 1))
    this.release()
    await this.#table?.close()
    if (!(await waitForExit(processes)))
      throw new ViolinError(
        'internal',
        `the processes that guard ${this.device} do not exit`,
        'reboot this host'
      )
    await rm(this.#folder, { recursive: true, force: true })
  }
}

/** Opens a FIFO for writing; null: it is missing, or its holder has exited. */
function openHeldFifo(path: string): number | null {
  return ignoring(['ENOENT', 'ENOTDIR', 'ENXIO'], () =>
    openSync(path, constants.O_WRONLY | constants.O_NONBLOCK)
  )
}

function send(fifo: number, word: 'renew' | 'end'): void {
  // EPIPE: the holder has exited, so the lease has ended.
  ignoring(['EPIPE'], () => writeSync(fifo, `${word}\n`))
}
