/** Reads the commands that containerlab runs in a node, in their order. */
import { isUnfinished, quote, splitWords, wordPattern } from '#core/base/shell.ts'
import type { ForeignCommand } from '../../foreign.ts'
import { healthCommands } from './docker.ts'
import type { ContainerlabFile, Found } from './file.ts'
import { expandMagic } from './variables.ts'

/** The stages of a node's start, in their order. */
const startStages: readonly string[] = ['create', 'create-links', 'configure', 'healthy']

export function delayOf(lab: ContainerlabFile, name: string): number {
  return Math.trunc(Number(lab.first(name, 'startup-delay')?.value ?? 0)) || 0
}

/** Returns the commands that containerlab runs in a node: kernel settings, those of its stages, `exec`, and its health check. */
export function commandsOf(lab: ContainerlabFile, labName: string, name: string): ForeignCommand[] {
  const path = ['topology', 'nodes', name]
  const settings = Object.entries(lab.merged(name, 'sysctls')).map(([key, value]): ForeignCommand => ({
    text:
      /^[\w./-]+$/.test(key) && /^[\w ./-]*$/.test(value)
        ? `sysctl -w ${key}='${value}'`
        : `sysctl -w ${quote(`${key}=${value}`)}`,
    place: lab.at([...path, 'sysctls']),
    role: 'setting'
  }))
  const staged = withoutUnfinished(lab, stagedCommandsOf(lab, name))
  const toCommand = ({ value, path: at }: Found<string>): ForeignCommand => ({
    text: expandMagic(value, labName, name).replaceAll(/[\r\n]+/g, ' '),
    place: lab.at(at),
    role: 'exec',
    words: splitCommand(expandMagic(value, labName, name))
  })
  const exec = withoutUnfinished(lab, lab.all(name, 'exec'))
  const healthy = staged.filter((one) => one.path.at(-2) === 'healthy')
  const first = [...staged.filter((one) => !healthy.includes(one)), ...exec]
  return [...settings, ...first.map(toCommand), ...healthCommands(lab, name), ...healthy.map(toCommand)]
}

/** Returns the commands of a node's stages by stage and phase, inherited ones first. */
function stagedCommandsOf(lab: ContainerlabFile, name: string): Found<string>[] {
  const parts = lab.settingsOf(name).toReversed()
  const commands = parts.flatMap(({ value, path: at }) =>
    Object.entries(value.stages ?? {}).flatMap(([stage, steps]) =>
      (steps?.exec ?? []).flatMap(({ command, target, phase }) => {
        const path = [...at, 'stages', stage, 'exec']
        const rank = 2 * startStages.indexOf(stage) + Number(phase === 'on-exit')
        if (target !== 'host' && rank >= 0) return [{ value: command, path, rank }]
        const what = target === 'host' ? 'the host' : `the stage \`${stage.slice(0, 60)}\``
        lab.notes.add(lab.at(path), 'start-up commands', `a command of ${name} for ${what} is not imported`)
        return []
      })
    )
  )
  return commands.toSorted((one, other) => one.rank - other.rank)
}

const wordOrComment = new RegExp(`#.*|${wordPattern.source}`, 'g')

/** Leaves out the commands that containerlab cannot split into words. */
function withoutUnfinished(lab: ContainerlabFile, commands: readonly Found<string>[]): Found<string>[] {
  return commands.filter(({ value, path }) => {
    if (!isUnfinished(value, wordOrComment)) return true
    const text = 'a command with an open quote or a final backslash does not run; correct it'
    lab.notes.add(lab.at(path), 'start-up commands', text)
    return false
  })
}

/** Splits a command as containerlab does: `#` begins a comment, and a backslash also escapes any character in double quotes. */
function splitCommand(command: string): string[] {
  const words = (command.match(wordOrComment) ?? []).filter((text) => !text.startsWith('#'))
  return words.flatMap((text) => splitWords(text, /\\([^])/g))
}
