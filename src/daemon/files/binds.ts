/** Stores which folders this host's own `up` has granted to machines, and keeps all other machines with binds from starting. */
import { existsSync, realpathSync } from 'node:fs'
import { dirname } from 'node:path'
import { reasonOf, ViolinError } from '#core/base/errors.ts'
import { findByName } from '#core/base/find-by-name.ts'
import type { ViolinId } from '#core/base/ids.ts'
import { type BindGrant, isGranted, nextGrant, noGrant } from '#core/files/bind-grants.ts'
import type { ViolinView } from '#core/records/view.ts'
import type { Spec, SpecEntity, Topology } from '#core/spec/spec.ts'
import { asText } from '#store/codecs.ts'
import { Table } from '#store/table.ts'
import { crypto } from '../local/crypto.ts'
import type { HostParts } from '../peers/host-parts.ts'
import { tryBind } from '../slices/bind-mounts.ts'

interface Parts extends HostParts<'dir' | 'store' | 'host'> {
  readonly isTemporary: boolean
  /** Returns the spec of a VIOLIN with the files that this host has. */
  readonly specOf: (violin: ViolinView) => Spec | null
  readonly onChange: () => void
}

export class Binds {
  readonly #parts: Parts
  /** As JSON. */
  readonly #grants: Table<ViolinId, string>
  /** A digest covers all files of a machine, and each reconciliation asks. */
  #verdicts = new WeakMap<SpecEntity, boolean>()

  constructor(parts: Parts) {
    this.#parts = parts
    this.#grants = new Table(parts.store, 'bind-grants', asText)
  }

  /** Returns why this host cannot mount a folder, which may not exist yet; null: it can. Throws ViolinError `refused`. */
  async problemOf(folder: string): Promise<string | null> {
    this.#assertNotOwn(folder)
    // A test must not change the files of its project.
    if (this.#parts.isTemporary) return 'this host is temporary'
    let existing = folder
    while (!existsSync(existing)) existing = dirname(existing)
    return tryBind(existing).then(
      () => null,
      (error: unknown) => `this host cannot mount it (${reasonOf(error)})`
    )
  }

  /** Returns the grant that this host's `up` of a topology gives. `spec` has all files. Throws ViolinError `refused`. */
  grantFor(violin: ViolinId | undefined, { grantsBinds, hasOwnVolumes }: Topology, spec: Spec): BindGrant {
    const own = spec.entities.filter(({ hosts }) => hosts[0] === this.#parts.host.identity.id)
    const grant = nextGrant(
      this.#grantOf(violin),
      own,
      grantsBinds === true && hasOwnVolumes !== true,
      crypto
    )
    for (const { folder } of grant.folders) this.#assertNotOwn(folder)
    return grant
  }

  /** Permits the machines of the next version beside the present ones, so that none stops while that version is signed. */
  async prepare(violin: ViolinId, { machines }: BindGrant): Promise<void> {
    const present = this.#grantOf(violin)
    await this.set(violin, { ...present, machines: [...new Set([...present.machines, ...machines])] })
  }

  async set(violin: ViolinId, grant: BindGrant): Promise<void> {
    const text = grant.machines.length === 0 ? undefined : JSON.stringify(grant)
    if (text === this.#grants.get(violin)) return
    await this.#grants.set(violin, text)
    this.#verdicts = new WeakMap()
    this.#parts.onChange()
  }

  /** Returns why a machine must not run; null: it may. */
  waitsFor(violin: ViolinView, { name, binds, fileSets }: SpecEntity, isRunning: boolean): string | null {
    // A slice leaves a machine with `fileSets` as it is.
    if (binds === undefined || fileSets !== undefined) return null
    const machine = findByName(this.#parts.specOf(violin)?.entities ?? [], name)
    const isPermitted = (one: SpecEntity): boolean => isGranted(this.#grantOf(violin.id), one, crypto)
    const remedy = `run \`violin up\` with its Compose file on ${this.#parts.host.identity.name}`
    if (machine === undefined || !this.#verdicts.getOrInsertComputed(machine, isPermitted))
      return `its host has not permitted this version of it to mount ${binds[0]?.folder}; ${remedy}`
    if (isRunning) return null
    const missing = binds.find(({ folder }) => !existsSync(folder) || realpathSync.native(folder) !== folder)
    return missing === undefined ? null : `${missing.folder} is missing, or has become a link; ${remedy}`
  }

  #grantOf(violin: ViolinId | undefined): BindGrant {
    const text = violin && this.#grants.get(violin)
    return text === undefined ? noGrant : (JSON.parse(text) as BindGrant)
  }

  #assertNotOwn(folder: string): void {
    const own = realpathSync.native(this.#parts.dir)
    if (`${own}/`.startsWith(`${folder}/`) || folder.startsWith(`${own}/`))
      throw new ViolinError(
        'refused',
        `a bind of ${folder} would give a machine the keys and files of this host in ${own}`,
        'bind another folder'
      )
  }
}
