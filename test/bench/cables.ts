/** Measures the failover of a vSwitch beside many cables, and without them. */
import { pingByBroadcast } from '#test-mesh/gap.ts'
import { Lab } from '#test-mesh/lab.ts'
import { maxNicsPerEntity } from '#core/spec/spec.ts'
import { nearMs, show, succeeded, until } from '../support/world.ts'
import { printReport, row } from './report.ts'
import { json, numberOption, readOptions } from './usage.ts'

const options = readOptions({
  command: 'npm run bench -- cables',
  measures:
    'The silence after the host of a vSwitch is cut off, beside cables between two other hosts. Needs root.',
  options: { json, cables: numberOption('cables', 1000, 1, 4000), runs: numberOption('failovers', 5) }
})
const timeoutMs = 600_000

function topologyOf(cables: number): string {
  const machineOf = (side: string, cable: number): string => `${side}-${Math.floor(cable / maxNicsPerEntity)}`
  const all = Array.from({ length: cables }, (_, cable) => cable)
  const sides = ['p1', 'p2']
  const links = all.map((cable) => [
    `c${cable}`,
    { ends: sides.map((side) => `${machineOf(side, cable)}:eth${cable % maxNicsPerEntity}`) }
  ])
  const ends = sides.flatMap((on) => all.map((cable) => [machineOf(on, cable), { on }]))
  return JSON.stringify({
    name: 'net',
    driver: 'netns',
    lans: { lan: { subnet: '10.0.0.0/24', vswitch: ['s1', 's2'] } },
    hosts: { a: { lan: 'lan', on: 'p1' }, b: { lan: 'lan', on: 'p2' }, ...Object.fromEntries(ends) },
    links: Object.fromEntries(links)
  })
}

async function measureGaps(cables: number): Promise<number[]> {
  await using lab = await Lab.create(['p1', 'p2', 's1', 's2'].map((name) => ({ name, delayMs: nearMs })))
  await lab.foundMesh()
  const user = lab.host('p1')
  succeeded(
    await user.runViolin(['apply', '--timeout', '10m', '-'], { input: topologyOf(cables), timeoutMs })
  )
  const gapsMs: number[] = []
  while (gapsMs.length < options.runs) {
    const { lans } = await until(
      'an active and a standby',
      () => show(user, 'net'),
      (shown) => shown.stale.length === 0 && shown.lans.some(({ vswitch }) => vswitch.standby !== null),
      timeoutMs
    )
    const victim = lab.host(lans.find(({ name }) => name === 'lan')?.vswitch.active ?? '')
    const ping = await pingByBroadcast(user, 'net/b', 'net/a', '10.0.0.255')
    await ping.waitForReplies(100)
    victim.disconnect()
    gapsMs.push((await ping.finish()).gapMs)
    victim.reconnect()
  }
  return gapsMs
}

const alone = row('failover without cables', 'ms', await measureGaps(0))
const beside = row(`beside ${options.cables} cables`, 'ms', await measureGaps(options.cables))
printReport([alone, beside, row('ratio', '×', [beside.median / alone.median], { atMost: 1.2 })], options.json)
