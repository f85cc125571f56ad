/** Measures how long a class takes to start, and to be graded. */
import assert from 'node:assert/strict'
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { CheckReport } from '#core/spec/check.ts'
import { Lab } from '#test-mesh/lab.ts'
import { nearMs, succeeded } from '../support/world.ts'
import { giveRouterImage } from '../images/router-image.ts'
import { printReport, type Row, row } from './report.ts'
import { json, numberOption, readOptions } from './usage.ts'

const options = readOptions({
  command: 'npm run bench -- class',
  measures: 'A class whose copies have four `netns` routers with OSPF. Needs root, and 8 GiB of memory.',
  options: { json, copies: numberOption('Students', 50), hosts: numberOption('Hosts of the mesh', 1) }
})

const timeoutMs = 900_000
const settings = { vms: 5000, ownerMemoryMiB: 65_536, memoryMiB: 65_536 }

/** As a student would write it: without the BFD of `routing: ospf`, which keeps the processor busy. */
const frr = `interface eth0
 ip ospf network point-to-point
interface eth1
 ip ospf network point-to-point
router ospf
 network 10.0.0.0/16 area 0
`

/** The last check fails in every copy, so that grading includes the wait for a deadline. */
const exercise = `name: ring
driver: netns
lans:
  l12: { subnet: 10.0.12.0/24 }
  l23: { subnet: 10.0.23.0/24 }
  l34: { subnet: 10.0.34.0/24 }
  l41: { subnet: 10.0.41.0/24 }
routers:
  r1: { nics: [l12, l41], frr: frr.conf }
  r2: { nics: [l12, l23], frr: frr.conf }
  r3: { nics: [l23, l34], frr: frr.conf }
  r4: { nics: [l34, l41], frr: frr.conf }
checks:
  neighbour r2: { from: r1, ospf: r2, deadline: 60s }
  neighbour r4: { from: r3, ospf: r4, deadline: 60s }
  route: { from: r1, route: 10.0.23.0/24, protocol: ospf, deadline: 60s }
  r1 reaches r3: { from: r1, reachable: r3, deadline: 60s }
  unsolved: { from: r2, route: 192.0.2.0/24, deadline: 5s }
`

function availableMiB(): number {
  return Number(/MemAvailable: *(\d+)/.exec(readFileSync('/proc/meminfo', 'utf8'))?.[1]) / 1024
}

/** Returns the processor time of a lab's processes and their ended children, which other load hardly changes. */
function processorSeconds(lab: Lab): number {
  const ticks = lab.hosts.flatMap((host) =>
    host.processes().flatMap(({ pid }) => {
      try {
        return (readFileSync(`/proc/${pid}/stat`, 'utf8').split(') ').at(-1) ?? '').split(' ').slice(11, 15)
      } catch {
        return []
      }
    })
  )
  return ticks.reduce((sum, count) => sum + Number(count), 0) / 100
}

async function measure(): Promise<Row[]> {
  const { copies } = options
  await using lab = await Lab.create(
    Array.from({ length: options.hosts }, (_, i) => ({ name: `h${i + 1}`, delayMs: nearMs }))
  )
  for (const { folder } of lab.hosts) {
    mkdirSync(folder, { recursive: true, mode: 0o700 })
    writeFileSync(join(folder, 'settings.json'), JSON.stringify(settings))
    await giveRouterImage(folder)
  }
  await lab.foundMesh()
  const host = lab.host('h1')
  const cwd = join(host.folder, '..')
  writeFileSync(join(cwd, 'ring.yaml'), exercise)
  writeFileSync(join(cwd, 'frr.conf'), frr)
  const names = Array.from({ length: copies }, (_, i) => `Student ${i + 1}`)
  writeFileSync(join(cwd, 'roster.csv'), ['name', ...names].join('\n'))
  const timed = async (...args: string[]): Promise<{ seconds: number; busy: number; stdout: string }> => {
    const began = performance.now()
    const before = processorSeconds(lab)
    const { stdout } = succeeded(await host.runViolin(['class', ...args], { cwd, timeoutMs }))
    return { seconds: (performance.now() - began) / 1000, busy: processorSeconds(lab) - before, stdout }
  }
  const beforeMiB = availableMiB()
  const started = await timed('start', 'ring.yaml', 'roster.csv', '--pull', 'never')
  const usedMiB = beforeMiB - availableMiB()
  const graded = await timed('grade', 'ring', '--json')
  const points = (JSON.parse(graded.stdout) as { report: CheckReport }[]).map(({ report }) => report.points)
  assert.deepEqual(points, Array(copies).fill(4))
  const collected = await timed('collect', 'ring')
  assert.match(readFileSync(join(cwd, 'ring.work/student-1/r1/running-frr.conf'), 'utf8'), /router ospf/)
  const ended = await timed('end', 'ring', '--yes')
  return [
    row(`${copies} copies run`, 's', [started.seconds], { atMost: 120 }),
    row(`${copies} copies are graded`, 's', [graded.seconds], { atMost: 30 }),
    row(`${copies} copies are collected`, 's', [collected.seconds]),
    row(`${copies} copies are deleted`, 's', [ended.seconds]),
    row('processor time to start a copy', 's', [started.busy / copies]),
    row('processor time to grade a copy', 's', [graded.busy / copies]),
    row('memory for each copy', 'MiB', [usedMiB / copies])
  ]
}

printReport(await measure(), options.json)
