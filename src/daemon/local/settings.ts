/**
 * The operator's settings of this host: `settings.json` in its folder, read at the start and after every change. If the
 * file is empty or invalid, the last valid settings stay in force; a copy of them is used after a restart.
 */
import { existsSync } from 'node:fs'
import { chmod, readFile, rm } from 'node:fs/promises'
import { availableParallelism } from 'node:os'
import { join } from 'node:path'
import { parseDurationMs } from '#core/base/duration.ts'
import { ViolinError } from '#core/base/errors.ts'
import { adaptAfter } from '#core/layout/placement/adapt.ts'
import { type JetwayPermission, type Limits, defaultKeptMiB, defaultLimits } from '#core/layout/limits.ts'
import { defaultNetns, type NetnsPermission } from '#core/layout/own-namespaces.ts'
import { decodeText } from '#core/base/text-file.ts'
import { describeJsonMistake } from '#core/base/json.ts'
import { type GroupLimits, sliceOverheadMiB } from '#core/run/control-groups.ts'
import { replaceFile } from '#process/durable.ts'
import { hasSubordinateIds } from '#process/ids/subordinate-ids.ts'
import { isLabHost } from '#process/labs-folder.ts'
import { checkSettings, type OwnerRef, type SettingsFile } from './settings-file.ts'

/** The copy of the last valid settings, in the host's folder. */
export const settingsCopyName = 'settings.last-valid.json'

/** Marks that a command has set `allow` to null. The file cannot show that, because the Debian package writes `"allow": null`. */
export const allowMarkName = 'settings.allow-chosen'

/** Returns whose `netns` machines this process runs without the setting. */
export function findDefaultNetns(): NetnsPermission {
  return defaultNetns({ isRoot: process.getuid?.() === 0, hasSubordinateIds: hasSubordinateIds() })
}

/** Used if the file is missing. */
const emptySettings = '{}\n'

export class Settings {
  readonly path: string
  readonly #copyPath: string
  readonly #allowMarkPath: string
  readonly #memoryMiB: number
  readonly #isInLab: boolean
  #text = emptySettings
  #file: SettingsFile = {}
  #limits: Limits
  #defaultNetns = findDefaultNetns()
  #isReadOnly = false
  readonly #listeners = new Set<() => void>()
  /** Content of the copy; null: unknown. */
  #savedCopy: string | null = null
  /** The mistake in the file as last read; null: it is valid. */
  error: ViolinError | null = null

  private constructor(dir: string, memoryMiB: number) {
    this.path = join(dir, 'settings.json')
    this.#copyPath = join(dir, settingsCopyName)
    this.#allowMarkPath = join(dir, allowMarkName)
    this.#memoryMiB = memoryMiB
    this.#isInLab = isLabHost(dir)
    this.#limits = this.#limitsOf({})
  }

  /**
   * Reads the file, or the copy if the file is invalid. Throws ViolinError `usage` if both are invalid. `isReadOnly`: the
   * copy is left to the daemon.
   */
  static async load(
    dir: string,
    memoryMiB: number,
    { isReadOnly = false }: { readonly isReadOnly?: boolean } = {}
  ): Promise<Settings> {
    const settings = new Settings(dir, memoryMiB)
    settings.#isReadOnly = isReadOnly
    try {
      await settings.reload()
    } catch (error: unknown) {
      if (error !== settings.error || !(await settings.#loadLastValid())) throw error
    }
    return settings
  }

  /** Returns the mistake in the file and its consequence, for the operator; null: it is valid. */
  get notice(): string | null {
    return this.error === null
      ? null
      : `${this.error.message}; the last valid settings stay in force until it is corrected`
  }

  /** Returns the settings in force, as the file states them. */
  get file(): SettingsFile {
    return this.#file
  }

  /** Returns all settings in force, with their defaults; null: none, or no limit. For `netns`: only this host's own VIOLINs. */
  get values(): Readonly<Record<keyof SettingsFile, unknown>> {
    const { limits, keptMiB, insecureRegistries, relay, mapPorts, moveMemory, metrics } = this
    const { hostsFile = '/etc/hosts' } = this
    const { cpus = null, adaptAfter: time = `${adaptAfter.usualMs / 60_000}m` } = this.#file
    return {
      ...limits,
      netns: limits.netns === 'own' ? null : limits.netns,
      cpus,
      keptMiB,
      ownerDiskMiB: this.ownerDiskMiB,
      insecureRegistries,
      relay,
      mapPorts,
      dialPrivate: this.dialPrivate,
      mdns: this.mdns,
      exit: this.#file.exit ?? false,
      exitExcept: this.#file.exitExcept ?? [],
      moveMemory,
      adaptAfter: time,
      hostsFile,
      systemdResolved: this.systemdResolved,
      dnsServers: this.dnsServers,
      metrics
    }
  }

  get limits(): Limits {
    return this.#limits
  }

  /** Returns whether every member can run machines here, although the operator has not chosen that. */
  get lendsByDefault(): boolean {
    return this.#limits.allow === null && !existsSync(this.#allowMarkPath)
  }

  /** Returns whether this host relays connections of other members. */
  get relay(): boolean {
    return this.#file.relay ?? true
  }

  /** Returns whether this host asks its router to forward ports. */
  get mapPorts(): boolean {
    return this.#file.mapPorts ?? false
  }

  /** Returns whether the daemon dials private addresses through the default route. */
  get dialPrivate(): boolean {
    return this.#file.dialPrivate ?? true
  }

  /** Returns whether this host announces itself and looks for members by mDNS. */
  get mdns(): boolean {
    return this.#file.mdns ?? true
  }

  /** Returns whether this host saves the programs of machines that move to another host. */
  get moveMemory(): boolean {
    return this.#file.moveMemory ?? false
  }

  /** Returns the space for the files of one machine with `keep:`, MiB. */
  get keptMiB(): number {
    return this.#file.keptMiB ?? defaultKeptMiB
  }

  /** Returns the space for all files of one owner, MiB; null: no limit. */
  get ownerDiskMiB(): number | null {
    return this.#file.ownerDiskMiB ?? null
  }

  /** Returns for how long paths must be shorter before a vSwitch or a router moves. */
  get adaptAfterMs(): number {
    return parseDurationMs(this.#file.adaptAfter ?? '') ?? adaptAfter.usualMs
  }

  /** Returns the hosts file for the names of network members; null: none; undefined: the machine's hosts file. */
  get hostsFile(): string | null | undefined {
    // The hosts of a lab share /etc with the computer, which cannot reach their addresses.
    return this.#isInLab ? (this.#file.hostsFile ?? null) : this.#file.hostsFile
  }

  /** Returns whether the daemon configures systemd-resolved for private networks. */
  get systemdResolved(): boolean {
    return this.#file.systemdResolved ?? true
  }

  /** Returns the name servers for forwarded queries; null: those of the machine. */
  get dnsServers(): readonly string[] | null {
    return this.#file.dnsServers ?? null
  }

  /** Returns the registries that need no valid certificate. */
  get insecureRegistries(): readonly string[] {
    return this.#file.insecureRegistries ?? []
  }

  /** Returns the address for metrics; null: none. */
  get metrics(): string | null {
    return this.#file.metrics ?? null
  }

  /**
   * Returns the resource limits that the kernel enforces for a number of slices. Only limits from the file apply to all
   * slices together.
   */
  groupLimits(slices: number): GroupLimits {
    const { cpus, memoryMiB } = this.#file
    return {
      violins: slices,
      cpus: cpus === undefined ? null : this.#limits.cpus,
      memoryMiB: memoryMiB === undefined ? null : this.#limits.memoryMiB + slices * sliceOverheadMiB,
      ownerMemoryMiB: this.#limits.ownerMemoryMiB,
      isOwnerMemorySet: this.#file.ownerMemoryMiB !== undefined
    }
  }

  /**
   * Reads the file again and returns whether it changed. Throws ViolinError `usage`; the settings then stay as they
   * were.
   */
  async reload(): Promise<boolean> {
    const bytes = await readFile(this.path).catch((error: unknown) => {
      const { code, message } = error as NodeJS.ErrnoException
      if (code === 'ENOENT') return null
      throw this.#invalid(code === 'EISDIR' ? 'it is a folder' : message)
    })
    const text = bytes === null ? emptySettings : this.#decode(bytes)
    const file = this.#parse(text)
    this.error = null
    const isChanged = this.#findNewIds(file) || text !== this.#text
    if (isChanged) this.#use(text, file)
    if (!this.#isReadOnly && this.#savedCopy !== text) await this.#saveCopy(text)
    return isChanged
  }

  /**
   * Returns whether the user has got subordinate ids that change the default of `netns`. The default is never withdrawn,
   * because an upgrade of packages removes newuidmap for a moment.
   */
  #findNewIds(file: SettingsFile): boolean {
    if (file.netns !== undefined || this.#defaultNetns !== false) return false
    this.#defaultNetns = findDefaultNetns()
    return this.#defaultNetns !== false
  }

  #use(text: string, file: SettingsFile): void {
    this.#text = text
    this.#file = file
    this.#limits = this.#limitsOf(file)
    for (const listener of this.#listeners) listener()
  }

  /** Calls a listener after each change of the settings in force. Returns the function that ends this. */
  onChange(listener: () => void): () => void {
    this.#listeners.add(listener)
    return () => this.#listeners.delete(listener)
  }

  /** Applies the copy of the last valid settings; returns whether there is one. */
  async #loadLastValid(): Promise<boolean> {
    const { error } = this
    try {
      const text = await readFile(this.#copyPath, 'utf8')
      this.#use(text, this.#parse(text))
      this.#savedCopy = text
      return true
    } catch {
      return false
    } finally {
      this.error = error
    }
  }

  /** Saves the settings for a restart. The next {@link reload} retries after a failure. */
  async #saveCopy(text: string): Promise<void> {
    try {
      await replaceFile(this.#copyPath, text, 0o600)
      this.#savedCopy = text
    } catch {
      this.#savedCopy = null
    }
  }

  /** Adds the settings of a recovery file. Those of this folder win, and blocked owners of both stay blocked. */
  async addRestored(saved: Readonly<Record<string, unknown>>): Promise<void> {
    if (Object.keys(saved).length === 0) return
    const restored = this.#parse(JSON.stringify(saved))
    await this.#edit((file) => {
      const refuse = [...new Set([...(restored.refuse ?? []), ...(file.refuse ?? [])])]
      return { ...restored, ...file, ...(refuse.length === 0 ? {} : { refuse }) }
    })
  }

  /** Returns the limits that would apply if a setting had this valid value. */
  limitsWith(name: string, value: unknown): Limits {
    return this.#limitsOf({ ...this.#file, [name]: value })
  }

  /** Changes one setting; undefined: its default applies. Throws ViolinError `usage`. */
  async set(name: string, value: unknown): Promise<void> {
    await this.#edit((file) => ({ ...file, [name]: value }))
    if (name !== 'allow') return
    await (value === null
      ? replaceFile(this.#allowMarkPath, '', 0o600)
      : rm(this.#allowMarkPath, { force: true }))
  }

  /** Blocks an owner. The file is written before the block applies. */
  async block(owner: OwnerRef): Promise<void> {
    await this.#edit((file) => {
      const others = (file.refuse ?? []).filter((one) => one !== owner)
      return { ...file, refuse: [...others, owner] }
    })
  }

  /** Unblocks owners and returns which of them were blocked. */
  async unblock(owners: readonly OwnerRef[]): Promise<readonly OwnerRef[]> {
    await this.reload()
    const unblocked = this.limits.refuse.filter((one) => owners.includes(one))
    if (unblocked.length > 0)
      await this.#edit(({ refuse = [], ...file }) => ({
        ...file,
        refuse: refuse.filter((one) => !unblocked.includes(one))
      }))
    return unblocked
  }

  /** Adds permissions for an owner's jetways; null removes all of them. */
  async setJetwayPermission(
    owner: OwnerRef,
    permission: Omit<JetwayPermission, 'owner'> | null
  ): Promise<void> {
    await this.#edit(({ jetways = [], ...file }) => {
      const others = jetways.filter(({ owner: one }) => one !== owner)
      const formerPermissions = jetways.filter(({ owner: one }) => one === owner)
      const all = (field: 'bridges' | 'reach'): string[] => [
        ...new Set(
          [...formerPermissions, ...(permission === null ? [] : [permission])].flatMap(
            (one) => one[field] ?? []
          )
        )
      ]
      const newPermissions =
        permission === null ? [] : [{ owner, bridges: all('bridges'), reach: all('reach') }]
      return { ...file, jetways: [...others, ...newPermissions] }
    })
  }

  /** Rewrites the file and applies it. Throws ViolinError `usage` if the result is invalid. */
  async #edit(edit: (file: SettingsFile) => SettingsFile): Promise<void> {
    await this.reload()
    const text = `${JSON.stringify(edit(this.#file), null, 2)}\n`
    this.#parse(text)
    await replaceFile(this.path, text, 0o600)
    await chmod(this.path, 0o600)
    await this.reload()
  }

  #decode(bytes: Uint8Array): string {
    try {
      return decodeText(bytes, this.path)
    } catch (error: unknown) {
      if (error instanceof ViolinError) this.error = error
      throw error
    }
  }

  #parse(text: string): SettingsFile {
    if (text.trim() === '') throw this.#invalid('it is empty; write `{}` for the defaults')
    const checked = describeJsonMistake(text) ?? checkSettings(JSON.parse(text))
    if (typeof checked === 'string') throw this.#invalid(checked)
    return checked
  }

  #invalid(reason: string): ViolinError {
    this.error = new ViolinError(
      'usage',
      `${this.path} is not valid: ${reason}`,
      'correct it; docs/reference/settings.md lists the settings'
    )
    return this.error
  }

  #limitsOf(file: SettingsFile): Limits {
    const { vms, memoryMiB, ownerMemoryMiB, imagesMiB, publicImages, cpus, allow, refuse, jetways } = file
    const standard = defaultLimits({ memoryMiB: this.#memoryMiB, cpus: availableParallelism() })
    return {
      vms: vms ?? standard.vms,
      memoryMiB: memoryMiB ?? standard.memoryMiB,
      ownerMemoryMiB: ownerMemoryMiB ?? Math.floor((memoryMiB ?? standard.memoryMiB) / 4),
      cpus: cpus ?? standard.cpus,
      imagesMiB: imagesMiB ?? standard.imagesMiB,
      publicImages: publicImages ?? standard.publicImages,
      allow: allow ?? null,
      refuse: refuse ?? [],
      netns: file.netns ?? this.#defaultNetns,
      shareUsr: file.shareUsr ?? false,
      withoutJail: file.withoutJail ?? false,
      jetways: (jetways ?? []).map((one) => ({
        owner: one.owner,
        bridges: one.bridges ?? [],
        reach: one.reach ?? []
      }))
    }
  }
}
