/** Keeps /etc/hosts of a `netns` machine up to date. */
import { SerialQueue } from '#core/async/serial-queue.ts'
import { hasOwnHostsFile, hostsPath } from '#core/routing/config-paths.ts'
import type { MachineSpec } from '#core/run/machine-change.ts'
import { hostsChange, hostsFile, type Names, reloadNames } from '../hosts-file.ts'
import { hasContent, linkInside, writeFile } from './files.ts'
import { type Jail, runScript } from './inside.ts'
import {
  makeSharedFolder,
  removeSharedHosts,
  sharedHostsMount,
  usesSharedHosts,
  writeSharedHosts
} from './shared-hosts.ts'

export class MachineNames {
  /** The folder with the shared file, which the jail must mount; undefined: the machine has a file of its own. */
  readonly sharedFolder: string | undefined
  readonly #entity: MachineSpec
  /** The names in the file. */
  #names: Names
  readonly #updates = new SerialQueue()

  constructor(entity: MachineSpec, sliceFolder: string, names: Names) {
    this.#entity = entity
    this.#names = names
    this.sharedFolder = usesSharedHosts(entity, names) ? makeSharedFolder(sliceFolder) : undefined
  }

  /** Creates the file in a new jail. */
  async install(jail: Jail): Promise<void> {
    if (this.sharedFolder !== undefined) this.#link(jail, this.sharedFolder)
    else if (!hasOwnHostsFile(this.#entity)) await this.#write(jail, this.#names)
  }

  /** Updates run one at a time, because each one applies the difference from the one before. */
  update(jail: Jail, names: Names): Promise<void> {
    return this.#updates.run(async () => {
      if (names === this.#names || hasOwnHostsFile(this.#entity)) return
      await this.#change(jail, names)
      this.#names = names
    })
  }

  /** Only an edited file needs the script: a program in each of a thousand machines would take seconds. */
  async #change(jail: Jail, names: Names): Promise<void> {
    if (this.sharedFolder !== undefined) writeSharedHosts(this.sharedFolder, this.#entity.name, names)
    else if (hasContent(jail, hostsPath, this.#contentOf(this.#names))) await this.#write(jail, names)
    else return runScript(jail, hostsChange(this.#entity, this.#names, names) ?? '')
    if (this.#entity.start !== undefined) await runScript(jail, reloadNames)
  }

  #link(jail: Jail, folder: string): void {
    const { name } = this.#entity
    writeSharedHosts(folder, name, this.#names)
    void jail.ended.then(() => removeSharedHosts(folder, name))
    linkInside(jail, hostsPath, `${sharedHostsMount}/${name}`)
  }

  #write(jail: Jail, names: Names): Promise<void> {
    return writeFile(jail, { path: hostsPath, mode: 0o644, data: this.#contentOf(names) })
  }

  #contentOf(names: Names): Buffer {
    return Buffer.from(hostsFile(this.#entity.name, names))
  }
}
