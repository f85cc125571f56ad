/** A setting of the kernel's network stack, and the shell commands that write it. */
import { quote } from '../../base/shell.ts'

export const settingsFolder = '/proc/sys/net'

/** A path below {@link settingsFolder}, and its value. Settings are written in the order of their list. */
export type KernelSetting = readonly [name: string, value: string | number]

/**
 * Returns a command that writes settings. It skips those that the kernel lacks or refuses, and its status has no meaning. Imported
 * labs contain this text, so a change of it needs a step in layout/normalise.ts.
 */
export function settingsCommand(settings: readonly KernelSetting[]): string {
  return `(cd ${settingsFolder}; ${settings.map(writeCommand).join('; ')}) 2>/dev/null`
}

/** Returns the command for one setting, in {@link settingsFolder}. A star in its name stands for all interfaces. */
export function writeCommand([name, value]: KernelSetting): string {
  const [, folders, file] = /^(ipv[46]\/conf\/\*)\/(\w+)$/.exec(name) ?? []
  if (folders !== undefined) return `for c in ${folders}; do echo ${value} >$c/${file}; done`
  return `echo ${value} >${/^[\w/-]+$/.test(name) ? name : quote(name)}`
}
