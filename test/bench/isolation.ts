/**
 * Measures what a VIOLIN keeps when another one on the same two hosts takes all that it can get. Its fair share is what it gets
 * beside a VIOLIN with the same load.
 *
 *     npm run bench -- isolation --help
 *
 * Needs root, the image's packages (`scripts/setup-tests`) and the bundle (`npm run build`).
 */
import { availableParallelism } from 'node:os'
import type { LabHost } from '#test-mesh/host.ts'
import { Lab } from '#test-mesh/lab.ts'
import { runSync } from '#process/spawn.ts'
import { giveRouterImage } from '../images/router-image.ts'
import { printReport, type Row, row } from './report.ts'
import { readOptions, json, numberOption, words } from './usage.ts'

/** Machines of the other VIOLIN in the load `busy`, half of them on each host. */
const busyMachines = 8
const ofEachProcessor = 'x '.repeat(availableParallelism())
const spin = 'while :; do :; done'
/** Loads of the other VIOLIN: scripts of its first machine, and of its second. They run until they are killed. */
const loads = {
  flood: ['while :; do iperf3 -c 10.0.0.2 -p 5202 -u -b 0 -l 1400 -t 60; done', 'sleep 1000'],
  busy: ['', ''].map(() => `for one in ${'x '.repeat(busyMachines / 2)}; do sh -c '${spin}' & done; wait`),
  hog: ['', ''].map(
    () =>
      `sh -c 'while :; do sleep 1000 & done' & while :; do head -c 1G /dev/zero | tail -c 1G | wc -c; done`
  )
} as const
type Load = readonly string[]

const options = readOptions({
  command: 'npm run bench -- isolation',
  measures: 'What a VIOLIN keeps beside a flood, busy machines, and a fork and memory hog. Needs root.',
  options: {
    json,
    runs: numberOption('runs of each', 1),
    seconds: numberOption('of each measurement', 5),
    only: words('loads of the other VIOLIN', Object.keys(loads) as (keyof typeof loads)[])
  }
})

/** One way between the hosts, ms. */
const delayMs = 0.25
/** Rate of each host's uplink. Its queue is that of a network card: datagrams in their order. */
const uplink = '200mbit'
const uplinkDatagrams = 1_000
/** Rate at which loss is measured: well below the fair one. */
const slowMbps = 20
/** What must remain of the fair share, percent. */
const goalPercent = 90

const topology = (name: string): string => `
name: ${name}
driver: netns
defaults: { image: router, memory: 256M }
lans: { lan1: { subnet: 10.0.0.0/24 } }
hosts:
  a: { lan: lan1, on: h1, ip: 10.0.0.1 }
  b: { lan: lan1, on: h2, ip: 10.0.0.2 }
`

async function inside(host: LabHost, target: string, script: string): Promise<string> {
  const { status, stdout, stderr } = await host.runViolin(['exec', target, '--', 'sh', '-c', script])
  if (status !== 0) throw new Error(`${target}: ${stderr}${stdout}`)
  return stdout
}

/** What is used of iperf3's account. */
interface Account {
  readonly end: {
    readonly sum_received: { readonly bits_per_second: number }
    readonly sum: { readonly lost_percent: number }
  }
}

async function iperf(host: LabHost, words: string, violin = 'neighbour'): Promise<Account['end']> {
  const command = `iperf3 -J -c 10.0.0.2 -t ${options.seconds} ${words}`
  return (JSON.parse(await inside(host, `${violin}/a`, command)) as Account).end
}

/** Returns the rate of a TCP stream, Mb/s. */
async function rate(host: LabHost, violin?: string): Promise<number> {
  return (await iperf(host, '', violin)).sum_received.bits_per_second / 1e6
}

/** Returns the loss of a slow stream of datagrams, percent. */
async function loss(host: LabHost): Promise<number> {
  return (await iperf(host, `-u -b ${slowMbps}M -l 1200`)).sum.lost_percent
}

/** Returns the processor time that a loop for each processor gets, seconds. */
async function processorTime(host: LabHost): Promise<number> {
  const loops = `for one in ${ofEachProcessor}; do timeout ${options.seconds} sh -c '${spin}' & done`
  const times = await inside(host, 'neighbour/a', `${loops}; wait; times`)
  // The last line has the times of the shell's children.
  const last = times.trim().split('\n').at(-1) ?? ''
  const parts = [...last.matchAll(/(\d+)m([\d.]+)s/g)]
  return parts.reduce((sum, [, minutes, seconds]) => sum + Number(minutes) * 60 + Number(seconds), 0)
}

/** Measures the neighbour while the other VIOLIN has a load. */
async function beside<T>(lab: Lab, load: Load, measure: (host: LabHost) => Promise<T>): Promise<T> {
  const [home] = lab.hosts as [LabHost]
  const children = load.map((script, index) =>
    home.spawn(home.violinArgv('exec', `other/${'ab'[index]}`, '--', 'sh', '-c', script))
  )
  for (const { stdout, stderr } of children) for (const output of [stdout, stderr]) output?.resume()
  try {
    await new Promise((resolve) => setTimeout(resolve, 1_500))
    return await measure(home)
  } finally {
    for (const child of children) child.kill('SIGKILL')
    // The programs end within two seconds.
    await new Promise((resolve) => setTimeout(resolve, 2_500))
  }
}

function shapeUplink({ namespace }: LabHost): void {
  const device = ['-n', namespace, 'qdisc', 'add', 'dev', 'eth0']
  runSync('/usr/sbin/tc', [...device, ...`root handle 1: tbf rate ${uplink} burst 128k limit 3mb`.split(' ')])
  runSync('/usr/sbin/tc', [...device, ...`parent 1:1 pfifo limit ${uplinkDatagrams}`.split(' ')])
}

async function prepare(lab: Lab): Promise<void> {
  for (const host of lab.hosts) await giveRouterImage(host.folder)
  await lab.foundMesh()
  for (const host of lab.hosts) shapeUplink(host)
  const [home] = lab.hosts as [LabHost]
  for (const name of ['neighbour', 'other']) {
    const { status, stderr } = await home.runViolin(['apply', '-'], { input: topology(name) })
    if (status !== 0) throw new Error(stderr)
    await inside(home, `${name}/b`, 'iperf3 -s -D; iperf3 -s -D -p 5202; ping -c 1 -W 5 10.0.0.1')
  }
}

await using lab = await Lab.create(['h1', 'h2'].map((name) => ({ name, delayMs })))
await prepare(lab)
const sameLoops = ['', ''].map(() => `for one in ${ofEachProcessor}; do sh -c '${spin}' & done; wait`)
const measured = new Map<
  string,
  { readonly unit: string; readonly values: number[]; readonly goal: Row['goal'] }
>()
const add = (name: string, unit: string, value: number, goal: Row['goal']): void => {
  const known = measured.get(name) ?? { unit, values: [], goal }
  measured.set(name, known)
  known.values.push(value)
}
for (let run = 0; run < options.runs; run++) {
  const [home] = lab.hosts as [LabHost]
  const both = await Promise.all([rate(home, 'neighbour'), rate(home, 'other')])
  const fairRate = (both[0] + both[1]) / 2
  const fairTime = await beside(lab, sameLoops, processorTime)
  add('fair rate', 'Mb/s', fairRate, null)
  for (const load of options.only as readonly (keyof typeof loads)[])
    await beside(lab, loads[load], async () => {
      add(`${load}: rate`, '% of fair', (100 * (await rate(home))) / fairRate, { atLeast: goalPercent })
      add(`${load}: loss`, '%', await loss(home), { atMost: 1 })
      add(`${load}: processor`, '% of fair', (100 * (await processorTime(home))) / fairTime, {
        atLeast: goalPercent
      })
    })
}
printReport(
  Array.from(measured, ([name, { unit, values, goal }]) => row(name, unit, values, goal)),
  options.json
)
