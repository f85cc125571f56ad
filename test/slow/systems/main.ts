/**
 * Boots real systems, follows docs/install.md in them, and prints a table: `npm run test:tool -- machines`. Needs root.
 *   npm run test:tool -- machines quick mesh          these variants
 *   npm run test:tool -- machines --no-build quick    with the packages that are in packages/
 *   npm run test:tool -- machines --script FILE quick installs the package in this variant's system, and runs a script
 */
import { mkdirSync, readFileSync, rmSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { parseArgs } from 'node:util'
import { Machine } from './machine.ts'
import { meshSteps } from './mesh-steps.ts'
import { blockAtBoot, joinDevice, networkPackages, resolveNames, useExit } from './network-steps.ts'
import { buildPackages, copyDebianPackage } from './packages.ts'
import * as steps from './steps.ts'
import { restrictedKernelWords, restrictedPackages, restrictedSteps } from './restricted-steps.ts'
import { type System, systemFolder } from './systems.ts'
import { temporaryFolder } from './temporary-folder.ts'
import { typicalKernelWords, typicalPackages, typicalQemuSteps, typicalSteps } from './typical-steps.ts'

interface Variant {
  readonly system: System
  readonly kernelWords?: readonly string[]
  /** `mesh`: two machines. */
  readonly steps: readonly steps.Step[] | 'mesh'
}

const service = [steps.daemonBesideService, steps.failingService, steps.ordinaryUser]
const limits = [steps.runNamespaces, steps.limitMemory]
const hardships = [steps.powerCut, steps.upAndDown, steps.withoutMemoryController]
const variants: Readonly<Record<string, Variant>> = {
  quick: {
    system: { suite: 'trixie', emulator: 'uml' },
    steps: [steps.install, ...service, ...limits, steps.fillNeighbourTable, ...hardships, steps.purge]
  },
  'newest-systemd': {
    system: { suite: 'forky', emulator: 'uml' },
    steps: [steps.install, ...service, ...limits, ...hardships, steps.purge]
  },
  npm: { system: { suite: 'trixie', emulator: 'uml' }, steps: [steps.installFromNpm, ...service, ...limits] },
  typical: {
    system: {
      suite: 'trixie',
      emulator: 'uml',
      packages: [...typicalPackages, 'qemu-system-x86', 'qemu-utils']
    },
    kernelWords: typicalKernelWords,
    steps: typicalSteps
  },
  'typical-qemu': {
    system: { suite: 'trixie', emulator: 'qemu', packages: typicalPackages, countsInstructions: true },
    // QEMU translates a library again for each new address.
    kernelWords: [...typicalKernelWords, 'norandmaps'],
    steps: typicalQemuSteps
  },
  debian13: {
    system: { suite: 'trixie', emulator: 'qemu' },
    steps: [
      steps.install,
      ...limits,
      steps.upgradeUnderMachines,
      steps.privateNetwork,
      steps.besideBwrapProfile,
      steps.purge
    ]
  },
  debian12: {
    system: { suite: 'bookworm', emulator: 'qemu' },
    steps: [steps.install, ...limits, steps.withOldAppArmor, steps.purge]
  },
  network: {
    system: { suite: 'trixie', emulator: 'qemu', packages: networkPackages },
    steps: [steps.install, resolveNames, joinDevice, useExit, blockAtBoot, steps.purge]
  },
  'first-ping': { system: { suite: 'trixie', emulator: 'qemu' }, steps: [steps.firstPing] },
  'restricted-userns': {
    system: { suite: 'trixie', emulator: 'qemu', packages: restrictedPackages },
    kernelWords: restrictedKernelWords,
    steps: restrictedSteps
  },
  demo: { system: { suite: 'trixie', emulator: 'qemu' }, steps: [steps.demo] },
  mesh: { system: { suite: 'trixie', emulator: 'qemu' }, steps: 'mesh' }
}
const logFolder = resolve(import.meta.dirname, '../../../.scratch/machines')
const describeSystem = `. /etc/os-release
echo "$PRETTY_NAME, Linux $(uname -r), systemd $(systemctl --version | sed -n '1s/[^ ]* \\([0-9]*\\).*/\\1/p')"`

function logOf(name: string): string {
  const path = join(logFolder, `${name}.log`)
  rmSync(path, { force: true })
  return path
}

/** Prints a row for a step, and returns whether it succeeded. */
async function report(variant: string, title: string, work: () => Promise<string | void>): Promise<boolean> {
  const started = performance.now()
  const print = (result: string): void =>
    console.log(
      `| ${variant} | ${title} | ${result} | ${Math.round((performance.now() - started) / 1000)} s |`
    )
  try {
    print((await work()) ?? '✔')
    return true
  } catch (error: unknown) {
    print(`✖ ${(error as Error).message.replaceAll(/\s+/g, ' ').slice(0, 600)}`)
    process.exitCode = 1
    return false
  }
}

/** Boots the machines and runs the steps. Only the first step is needed by all others. */
async function play<Machines extends Machine | readonly [Machine, Machine]>(
  name: string,
  machines: Machines,
  all: readonly steps.Step<Machines>[],
  kernelWords: readonly string[] = []
): Promise<void> {
  const each: readonly [Machine, ...Machine[]] = machines instanceof Machine ? [machines] : machines
  const isUp = await report(name, `boot under ${each[0].system.emulator.toUpperCase()}`, async () => {
    await Promise.all(each.map((machine) => machine.boot(...kernelWords)))
    return (await each[0].run(describeSystem)).trim()
  })
  if (!isUp) return
  for (const step of all) {
    if (await report(name, step.title, () => step.run(machines))) continue
    for (const machine of each) await machine.attempt('journalctl --boot --lines 100').catch(() => undefined)
    if (step === all[0]) return
  }
}

async function playMesh(name: string, system: System): Promise<void> {
  await using stack = new AsyncDisposableStack()
  const cable = stack.use(temporaryFolder()).path
  const create = async (end: number): Promise<Machine> => {
    const local = join(cable, `${end}`)
    const remote = join(cable, `${3 - end}`)
    const link = { local, remote, mac: `02:00:00:00:00:0${end}` }
    return stack.use(await Machine.create(system, { log: logOf(`${name}-${end}`), link }))
  }
  await play(name, [await create(1), await create(2)] as const, meshSteps)
}

function scriptStep(path: string): steps.Step {
  return {
    title: path,
    async run(machine) {
      await copyDebianPackage(machine)
      await machine.run('dpkg --install violin_*.deb')
      console.log(await machine.run(readFileSync(path, 'utf8')))
    }
  }
}

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: { 'no-build': { type: 'boolean' }, script: { type: 'string' } }
})
// The five hosts of the demo do not converge in time on a busy machine, and `typical-qemu` has them too. Both run only by name.
const usual = Object.keys(variants).filter((name) => !['demo', 'typical-qemu'].includes(name))
const chosen = (positionals.length > 0 ? positionals : usual).map((name) => {
  const variant = variants[name]
  if (variant !== undefined) return { name, ...variant }
  console.error(`no variant ${name}; choose from ${Object.keys(variants).join(', ')}`)
  return process.exit(2)
})
for (const signal of ['SIGINT', 'SIGTERM'] as const) process.on(signal, () => process.exit(130))
mkdirSync(logFolder, { recursive: true })
console.log('| variant | step | result | time |\n| --- | --- | --- | --- |')
const isBuilt = await report('all', 'build the packages and the first system', async () => {
  await Promise.all([
    values['no-build'] ? null : buildPackages(),
    systemFolder((chosen[0] as Variant).system)
  ])
})
for (const { name, system, kernelWords, steps: all } of isBuilt ? chosen : []) {
  if (all === 'mesh') await playMesh(name, system)
  else {
    await using machine = await Machine.create(system, { log: logOf(name) })
    await play(name, machine, values.script === undefined ? all : [scriptStep(values.script)], kernelWords)
  }
}
console.log(`\nThe commands and their output are in ${logFolder}.`)
