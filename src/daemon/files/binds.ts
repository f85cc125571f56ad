/** Stores which folders this host's own `up` has granted to machines, and keeps all other machines with binds from starting. */
import { existsSync, realpathSync } from 'node:fs'
import { dirname } from 'node:path'
import type { Service } from '#api/contract.ts'
import { reasonOf, ViolinError } from '#core/base/errors.ts'
import { findByName } from '#core/base/find-by-name.ts'
import type { ViolinId } from '#core/base/ids.ts'
import { type BindGrant, grantedMirrors, isGranted, nextGrant, noGrant } from '#core/files/bind-grants.ts'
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

  /** Checks folders, which may not exist yet. Throws ViolinError `refused`. */
  async check(folders: readonly string[]): ReturnType<Service['checkBinds']> {
    for (const folder of folders) this.#assertNotOwn(folder)
    // A test must not change the files of its project.
    if (this.#parts.isTemporary)
      return { problems: folders.map(() => 'this host is temporary'), isTemporary: true }
    return { problems: await Array.fromAsync(folders, mountProblem) }
  }

  /** Returns the grant that this host's `up` of a topology gives. `spec` has all files. Throws ViolinError `refused`. */
  grantFor(
    violin: ViolinView | null,
    { grantsBinds, hasOwnVolumes, untouched }: Topology,
    { entities }: Spec
  ): BindGrant {
    const grant = nextGrant(
      this.#grantOf(violin?.id),
      {
        host: this.#parts.host.identity.id,
        entities,
        formerEntities: violin?.spec?.entities ?? [],
        untouched
      },
      grantsBinds === true && hasOwnVolumes !== true,
      crypto
    )
    for (const { folder } of grant.folders) this.#assertNotOwn(folder)
    return grant
  }

  mirrorsOf(violin: ViolinView): Pick<Topology, 'ownMirrors'> {
    const { entities = [] } = this.#parts.specOf(violin) ?? {}
    const volumes = grantedMirrors(entities, (machine) => this.#isGranted(violin.id, machine))
    return volumes.length === 0
      ? {}
      : { ownMirrors: { stateFolder: realpathSync.native(this.#parts.dir), volumes } }
  }

  /** Permits the machines of the next version beside the present ones, so that none stops while that version is signed. */
  async prepare(violin: ViolinId, { machines }: BindGrant): Promise<void> {
    const present = this.#grantOf(violin)
    await this.set(violin, { ...present, machines: [...new Set([...present.machines, ...machines])] })
  }

  async set(violin: ViolinId, grant: BindGrant): Promise<void> {
    const text = grant.machines.length === 0 ? undefined : JSON.stringify(grant)
    const former = this.#grants.get(violin)
    if (text !== former) {
      await this.#grants.set(violin, text)
      this.#verdicts = new WeakMap()
    }
    // With the same grant, a folder may be back for which a machine waits.
    if ((text ?? former) !== undefined) this.#parts.onChange()
  }

  /** Returns why a machine must not run; null: it may. */
  waitsFor(violin: ViolinView, { name, binds, fileSets }: SpecEntity, isRunning: boolean): string | null {
    // A slice leaves a machine with `fileSets` as it is.
    if (binds === undefined || fileSets !== undefined) return null
    const machine = findByName(this.#parts.specOf(violin)?.entities ?? [], name)
    const remedy = `run \`violin up\` with its lab or Compose file on ${this.#parts.host.identity.name}`
    if (machine === undefined || !this.#isGranted(violin.id, machine))
      return `its host has not permitted this version of it to mount ${binds[0]?.folder}; ${remedy}`
    if (isRunning) return null
    const missing = binds.find(({ folder }) => !existsSync(folder) || realpathSync.native(folder) !== folder)
    return missing === undefined ? null : `${missing.folder} is missing, or has become a link; ${remedy}`
  }

  #isGranted(violin: ViolinId, machine: SpecEntity): boolean {
    return this.#verdicts.getOrInsertComputed(machine, () =>
      isGranted(this.#grantOf(violin), machine, crypto)
    )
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

function mountProblem(folder: string): Promise<string | null> {
  let existing = folder
  while (!existsSync(existing)) existing = dirname(existing)
  return tryBind(existing).then(
    () => null,
    (error: unknown) => `this host cannot mount it (${reasonOf(error)})`
  )
}
