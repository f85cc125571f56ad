/** Saves what explains a failed run, before its lab is removed. */
import { cpSync, globSync, mkdirSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { owner, violin } from './model.ts'
import type { World } from './world.ts'

/** Returns the folder with the logs of daemons and slices, the events, and the last state. */
export async function saveEvidence({ lab }: World, seed: number): Promise<string> {
  const folder = join('.scratch', 'model', String(seed))
  rmSync(folder, { recursive: true, force: true })
  mkdirSync(folder, { recursive: true })
  for (const host of lab.hosts) {
    for (const log of globSync(host.log)) cpSync(log, join(folder, `${host.name}.log`))
    for (const log of globSync(join(host.folder, 'slices/*/slice.log')))
      cpSync(log, join(folder, `${host.name}-slice.log`))
  }
  for (const command of ['show', 'events']) {
    const { stdout, stderr } = await lab.host(owner).runViolin([command, violin])
    writeFileSync(join(folder, `${command}.txt`), stdout + stderr)
  }
  return folder
}
