/** Gives each command its place in the table of roles. Files are in the working folder. */
import { readFileSync, writeFileSync } from 'node:fs'
import { rm, writeFile } from 'node:fs/promises'
import { resolve } from 'node:path'
import type { Plan } from '#api/results.ts'
import { errorData } from '#core/base/errors.ts'
import { succeeded } from '../world.ts'
import { runAtTerminal, runHere } from './command-line.ts'
import {
  type Attempt,
  changeDraft,
  deleteSpare,
  denyUnless,
  jobTopology,
  labTopology,
  otherHostOfC,
  smallTopology,
  trashedItem
} from './scene.ts'
import type { Column } from './table.ts'

/** A line without `violin`, and how to try it. */
type Command = readonly [line: string, attempt: Attempt]

const oneOffProject =
  'name: once\nservices: { a: { command: sleep 999, x-violin: { image: tiny, on: closed } } }'
const ctrlC = '\u0003'
const leaveConsole = '\u001D'

/** In this order, the commands of a column can be repeated. */
export const commandAttempts: Readonly<Record<Column, readonly Command[]>> = {
  'see it': [
    // A member gets a summary, which has no vLANs.
    printing('show lab@creator', /lan2/),
    printing('graph lab@creator --format dot', /lan2/),
    atTerminal('top lab', /RECEIVES/i, ctrlC),
    ...plain(
      'show lab --stats',
      'show lab --config',
      'wait lab',
      'events lab',
      'share lab',
      'fault list lab'
    ),
    [
      'link show lab',
      // The part of the guest has no machine.
      ({ actor, role }) =>
        runHere(actor, 'link show lab').catch((error: unknown) => {
          if (role !== 'guest' || errorData(error).message !== 'lab has no vNIC') throw error
        })
    ]
  ],
  'list checkpoints, devices': [
    ...plain('checkpoint lab --list', 'network device config lab tablet'),
    printing('network device list lab', /tablet/)
  ],
  'enter, capture': [
    ...plain('exec -n lab/a -- true', 'logs lab/a', 'trace lab/a b'),
    ...plain(...['pause', 'kill', 'resume'].map((one) => `fault ${one} lab/b`)),
    // Only a host with the right learns that this driver cannot have these faults.
    ...['clock lab/b 0', 'crash lab/b', 'disk lab/b full'].map((words): Command => [
      `fault ${words}`,
      ({ actor }) =>
        runHere(actor, `fault ${words}`).catch((error: unknown) => {
          if (!errorData(error).message.includes('b shares the ')) throw error
        })
    ]),
    withFile('cp note lab/a:/note', 'note', 'from the actor'),
    withFile('check lab checks.yaml', 'checks.yaml', 'checks: { enters: { from: a, run: "true" } }'),
    [
      'save lab save.yaml',
      async ({ actor }) => {
        writeFileSync('saved', '')
        writeFileSync('save.yaml', labTopology.replace('keep: true', 'files: { /note: saved }'))
        await runHere(actor, 'save lab save.yaml')
        denyUnless(readFileSync('saved', 'utf8') !== '')
      }
    ],
    atTerminal('console lab/a', /# /, leaveConsole),
    atTerminal('capture lab/a:eth0 -w frames.pcapng', /Ctrl-C stops/, ctrlC)
  ],
  'export it': plain('network export lab'),
  attach: [
    atTerminal('attach lab/lan2', /Ctrl-C detaches/, ctrlC),
    [
      'detach lab/lan2',
      async ({ actor, api }) => {
        for await (const { kind } of api.attach({ violin: 'lab', lan: 'lan2' }))
          if (kind === 'attached') await runHere(actor, 'detach lab/lan2')
      }
    ]
  ],
  'change links': plain(
    ...['set --delay 1ms', 'down', 'up', 'reset'].map((one) => `link ${one} lab/a:eth0`),
    'fault partition lab a b',
    'fault delay lab a b 1ms',
    'fault heal lab'
  ),
  'change, share, delete': [
    [
      'plan draft.yaml',
      async ({ actor }) => {
        writeFileSync('draft.yaml', smallTopology('draft'))
        const { steps } = JSON.parse(await runHere(actor, 'plan draft.yaml --json')) as Plan
        denyUnless(steps.some(({ kind }) => kind !== 'add'))
      }
    ],
    applying('apply draft.yaml'),
    applying('up draft.yaml'),
    ...plain('stop lab/b', 'start lab/b', 'restart lab/b', 'reset lab/b --yes'),
    ...plain('nic add lab/a --lan lan2', 'nic remove lab/a eth1', 'jetway off lab/out'),
    [
      'migrate lab/c',
      async (scene) => runHere(scene.actor, `migrate lab/c --to ${await otherHostOfC(scene)}`)
    ],
    ...plain('checkpoint lab saved', 'rollback lab saved --yes', 'checkpoint lab saved --delete --yes'),
    printing('trash list lab', /kept/),
    [
      'trash restore',
      async (scene) => runHere(scene.actor, `trash restore ${await trashedItem(scene, 'kept')}`)
    ],
    [
      'trash empty',
      async (scene) => printing(`trash empty ${await trashedItem(scene, 'kept')} --yes`, /1 item/)[1](scene)
    ],
    ...plain('offer lab/lan2 --to admin --withdraw', 'share lab --with admin --withdraw'),
    ...plain('network show home', 'network rules home', 'network explain admin creator icmp --network home'),
    ...plain('network ipv6 home', 'network exit allow home admin --undo'),
    ...plain('network device add home phone --portal admin'),
    ...plain('network device set home phone --portal admin', 'network device remove home phone'),
    deleting('delete spare --yes'),
    deleting('down spare --yes')
  ],
  'admit, revoke': plain(
    'invite',
    'admin creator --yes',
    'revoke admin --yes',
    'refuse admin --everywhere --yes'
  ),
  'use a host that does not lend': [
    withFile('up job.yaml', 'job.yaml', jobTopology('closed')),
    withFile('one-off -f once.yaml a true', 'once.yaml', oneOffProject)
  ],
  'use the mesh': [
    ...plain('ping admin', 'image pull small --from admin', 'image remove small', 'network join open'),
    ...plain('network portal open open', 'network portal close open', 'network exit use open'),
    ...plain('network exit offer open --undo', 'network leave open')
  ],
  'own VIOLINs': [
    ...plain('network create own', 'network leave own'),
    ...plain('run scenario.yaml -o results --force'),
    [
      'class start',
      async ({ actor }) => {
        const started = await actor.runViolin(['class', 'start', 'own.yaml', 'roster.csv', '--name', 'ex'], {
          cwd: process.cwd()
        })
        // The class stays on this host, also without its copies.
        if (started.status !== 0) await runHere(actor, 'class end ex --yes')
        succeeded(started)
      }
    ],
    ...ofClass('list', 'links --address 127.0.0.1', 'withdraw --all', 'grade'),
    [
      'class collect ex',
      ({ actor }) => runHere(actor, 'class collect ex').then(() => rm('ex.work', { recursive: true }))
    ],
    atTerminal('class serve ex --address 127.0.0.1', /Ctrl-C ends/, ctrlC),
    ...ofClass('pause --yes', 'resume --yes', 'update --yes', 'reset --yes', 'end --yes')
  ],
  'own host': [
    ...plain('volumes list', 'volumes remove none'),
    ...plain('hosts', 'list', 'upgrade --check', 'rename actor', 'drain --off'),
    ...bundled('status', 'backup recovery --force', 'network exit off'),
    ...bundled('settings show', 'settings get vms', 'settings check'),
    ...bundled('settings set keptMiB 100', 'settings unset keptMiB'),
    ...plain('network list', 'image list'),
    // Former hosts have had the name of the actor, too.
    ['jetway forbid', async ({ actor, api }) => runHere(actor, `jetway forbid ${(await api.about({})).id}`)],
    ['bugreport', ({ actor }) => actor.violin('bugreport', resolve('report')).then(() => rm('report'))],
    atTerminal('doctor', /need no action/, ''),
    atTerminal('ui', /Ctrl-C ends/, ctrlC),
    ['bridge', async ({ actor }) => succeeded(await actor.runViolin(['bridge'], { input: '' }))]
  ]
}

/** These change the role of the calling host. The test takes and ends the roles with them. */
export const roleCommands: readonly string[] = ['init', 'join', 'daemon', 'restore', 'rejoin', 'leave']

/** These write local files or start hosts of their own. They ask no member for anything. */
export const localCommands: readonly string[] = [
  'import',
  'image build',
  'image import',
  'kernel build',
  'demo',
  'lab up',
  'lab link',
  'lab off',
  'lab on',
  'lab down'
]

/** Writes the files that the commands of the column `own VIOLINs` read. */
export function writeOwnFiles(): void {
  const machine = 'driver: netns\nhosts: { a: { lan: first } }\nchecks: { runs: { from: a, run: "true" } }'
  writeFileSync('own.yaml', smallTopology('exercise') + machine)
  writeFileSync(
    'scenario.yaml',
    '{ name: once, topology: own.yaml, steps: [{ name: one, exec: a, run: "true" }] }'
  )
  writeFileSync('roster.csv', 'name\nAda\n')
}

function ofClass(...lines: readonly string[]): Command[] {
  return plain(...lines.map((line) => `class ${line} ex`))
}

function plain(...lines: readonly string[]): Command[] {
  return lines.map((line) => [line, ({ actor }) => runHere(actor, line)])
}

/** Runs commands that start the daemon's program, which loads much faster from the bundle. */
function bundled(...lines: readonly string[]): Command[] {
  return lines.map((line) => [
    line,
    ({ actor }) => actor.runViolin(line.split(' '), { cwd: process.cwd() }).then(succeeded)
  ])
}

function printing(line: string, detail: RegExp): Command {
  return [line, async ({ actor }) => denyUnless(detail.test(await runHere(actor, line)))]
}

function atTerminal(line: string, ready: RegExp, keys: string): Command {
  return [line, ({ actor }) => runAtTerminal(actor, line, ready, keys)]
}

function withFile(line: string, file: string, text: string): Command {
  return [line, ({ actor }) => writeFile(file, text).then(() => runHere(actor, line))]
}

function applying(line: string): Command {
  return [line, (scene) => changeDraft(scene, async (yaml) => withFile(line, 'draft.yaml', yaml)[1](scene))]
}

function deleting(line: string): Command {
  return [line, (scene) => deleteSpare(scene, () => runHere(scene.actor, line))]
}
