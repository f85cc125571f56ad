/** Gives each command its place in the table of roles. Files are in the working folder. */
import { readFileSync, writeFileSync } from 'node:fs'
import { writeFile } from 'node:fs/promises'
import type { Plan } from '#api/results.ts'
import { errorData } from '#core/base/errors.ts'
import { runAtTerminal, runHere } from './command-line.ts'
import {
  type Attempt,
  changeDraft,
  deleteSpare,
  denyUnless,
  labTopology,
  otherHostOfC,
  smallTopology,
  trashedItem
} from './scene.ts'
import type { Column } from './table.ts'

/** A line without `violin`, and how to try it. */
type Command = readonly [line: string, attempt: Attempt]

const [ctrlC, leaveConsole] = ['\u0003', '\u001D']

/** In this order, the commands of a column can be repeated. */
export const commandAttempts: Readonly<Record<Column, readonly Command[]>> = {
  'see it': [
    // A member gets a summary, which has no vLANs.
    printing('show lab@creator', /lan2/),
    printing('graph lab@creator --format dot', /lan2/),
    atTerminal('top lab', /RECEIVES/i, ctrlC),
    ...plain('show lab --stats', 'show lab --config', 'wait lab', 'events lab', 'share lab'),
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
  attach: [atTerminal('attach lab/lan2', /Ctrl-C detaches/, ctrlC)],
  'change links': plain(...['set --delay 1ms', 'down', 'up', 'reset'].map((one) => `link ${one} lab/a:eth0`)),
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
  )
}

/** Commands that need no role, for the same reasons as the methods in `ownMethods`. */
export const ownCommands: readonly string[] = [
  ...'status init join daemon hosts ping backup restore drain leave rename rejoin doctor bugreport'.split(
    ' '
  ),
  ...'import list upgrade detach demo'.split(' '),
  ...below('settings', 'show get check set unset'),
  ...below('network', 'create join leave list'),
  ...below('network portal', 'open close'),
  ...below('network exit', 'use off offer'),
  ...below('image', 'build import list pull remove'),
  ...below('kernel', 'build'),
  ...below('lab', 'up link down'),
  // These reach only the VIOLINs that they have applied themselves.
  'run',
  ...below('class', 'start list links serve withdraw pause resume reset grade collect end'),
  // These pass their user's calls on to the API, which checks each.
  'ui',
  'bridge'
]

function below(group: string, names: string): string[] {
  return names.split(' ').map((name) => `${group} ${name}`)
}

function plain(...lines: readonly string[]): Command[] {
  return lines.map((line) => [line, ({ actor }) => runHere(actor, line)])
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
