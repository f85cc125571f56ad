/** Finds out what the machines of a copy get at each start. */
import { posix } from 'node:path'
import type { Service } from '#api/contract.ts'
import { findByName } from '#core/base/find-by-name.ts'
import { type Setting, settingsOf } from '#core/class/settings.ts'
import type { Start } from '#core/class/sources.ts'
import { frrPath } from '#core/routing/config-paths.ts'
import type { TopologyEntity } from '#core/spec/spec.ts'
import { interfacesPath } from './work.ts'

/** A larger file is neither a script nor a configuration. */
export const maxConfigurationBytes: number = 256 * 1024

/** Returns the start of a machine with the scripts and files of `entity`. Throws ViolinError. */
export async function startOf(service: Service, violin: string, entity: TopologyEntity): Promise<Start> {
  const { entities } = await service.show({ name: violin, here: true })
  const config = (await service.config({ name: violin })).find((one) => one.entity === entity.name)
  const texts = new Map(config?.files.map(({ path, text }) => [path, text]))
  const scripts = [config?.start ?? '', entity.run ?? '']
  // Other files, such as a README, can have commands that never run.
  const isUsed = (path: string): boolean =>
    texts.has(path) ||
    path === interfacesPath ||
    scripts.some((script) => script.includes(posix.basename(path)))
  for (const { path, data } of entity.files)
    if (isUsed(path) && data.length <= maxConfigurationBytes) texts.set(path, Buffer.from(data).toString())
  const nics = findByName(entities, entity.name)?.nics ?? []
  const lines = [
    ...nics.flatMap(({ name, ips }) => ips.map((address) => `address ${address} ${name}`)),
    ...entities.flatMap((one) =>
      one.nics.flatMap(({ ips }) => ips.map((address) => `name ${address} ${one.name}`))
    ),
    ...(config?.routes ?? []).map(({ to, via }) => `route ${to} ${via}`),
    ...(entity.kind === 'router' ? ['forward ipv4 ipv6'] : []),
    ...[...scripts, ...texts.values()].flatMap((text) => text.split('\n'))
  ]
  return { lines, frr: texts.get(frrPath) ?? '' }
}

/** Returns the settings in what `readMachine` returns. */
export function settingsIn(files: ReadonlyMap<string, Buffer>): Setting[] {
  return settingsOf((name) => files.get(name)?.toString('utf8', 0, maxConfigurationBytes) ?? '')
}
