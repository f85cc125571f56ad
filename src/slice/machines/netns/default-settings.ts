/**
 * Gives new namespaces and interfaces their kernel settings. They all begin with the same values, which they copy from the host.
 * So one of them has its 350 settings compared, and the next ones get only those that have differed.
 */
import { interfaceDefaults, namespaceDefaults } from '#core/run/kernel-settings/linux-defaults.ts'
import type { KernelSetting } from '#core/run/kernel-settings/setting.ts'
import { commonSettings, hashSeedOf } from '#core/run/kernel-settings/table.ts'
import { canEnter, writeNetworkSettings } from '#syscalls/jails/enter.ts'
import { settingsScript } from '../guest-setup.ts'
import { type Jail, runScript } from './inside.ts'
import { openNetwork } from './network.ts'

/** Time for which a comparison stays valid. The operator can change the settings of the host. */
const comparisonLifeMs = 1_000

/** Writes lists whose settings correspond by their position. */
class DefaultsWriter {
  #differing: readonly boolean[] = []
  #comparedAtMs = -Infinity

  /** `own` settings are always written. `plan` and `doctor` name the settings that the host refuses. */
  async write(
    jail: Jail,
    defaults: readonly KernelSetting[],
    own: readonly KernelSetting[] = []
  ): Promise<void> {
    if (!canEnter) {
      await runScript(jail, settingsScript([...defaults, ...own]))
      return
    }
    const nowMs = performance.now()
    const isKnown = nowMs < this.#comparedAtMs + comparisonLifeMs
    const settings = [...defaults.filter((_, index) => !isKnown || this.#differing[index]), ...own]
    if (settings.length === 0) return
    using descriptors = new DisposableStack()
    const differing = writeNetworkSettings(openNetwork(jail, descriptors), settings, jail.pid)
    if (isKnown) return
    this.#differing = differing
    this.#comparedAtMs = nowMs
  }
}

const ofNamespaces = new DefaultsWriter()
const ofInterfaces = new DefaultsWriter()
const namespaceSettings = [...namespaceDefaults, ...commonSettings]

/** Call it before the jail has a vNIC. */
export function writeNamespaceSettings(jail: Jail, name: string): Promise<void> {
  return ofNamespaces.write(jail, namespaceSettings, [hashSeedOf(name)])
}

export function writeInterfaceSettings(jail: Jail, device: string): Promise<void> {
  return ofInterfaces.write(jail, interfaceDefaults(device))
}
