/** Lists what the program of a container image needs, and a driver of entities cannot give. Pure. */
import { driverTraits, type MachineDriver } from '#core/spec/drivers.ts'
import type { ContainerSettings } from '#core/spec/words.ts'
import { type ImageProgram, isInit } from './program.ts'

/** Returns one text for each missing feature. */
export function unsupportedBy(
  driver: MachineDriver,
  program: ImageProgram,
  boot?: ContainerSettings['boot'],
  users?: true
): string[] {
  const texts: string[] = []
  if (boot === undefined && isInit(program)) {
    const steps = [
      ...(program.hasInitFiles ? [] : ['import or pull the image again']),
      ...(driverTraits[driver].sharesHostKernel ? ['use `driver: uml`'] : [])
    ]
    texts.push(`its init is not the first process; ${steps.join(', and ') || 'add `boot: init`'}`)
  }
  if (boot === 'init' && program.user !== '') texts.push(`its init runs as root, not as ${program.user}`)
  if (driverTraits[driver].sharesHostKernel && users !== true && program.user !== '')
    texts.push(`its program runs as root, not as ${program.user}; add \`users: true\``)
  return texts
}
