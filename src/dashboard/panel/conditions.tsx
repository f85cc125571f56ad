/** The form for the conditions of a vNIC. It has a field for each word of a topology's `link:`. */
import type { VNode } from 'preact'
import { useId, useState } from 'preact/hooks'
import { errorData, ViolinError } from '#core/base/errors.ts'
import {
  cutOf,
  joinLinkSettings,
  type LinkChange,
  type LinkDirectionName,
  linkDirections,
  linkParameterHint,
  linkParameters,
  parseLinkParameter
} from '#core/spec/link.ts'
import { type ConditionName, conditionWords } from '#core/spec/link/conditions.ts'
import { maxTraceFileBytes, parseTraceFile } from '#topology/links/trace-file.ts'
import { CodeSpans } from '../base/code-spans.tsx'
import { Action } from '../base/action.tsx'
import type { LinkChange as LinkRequest } from '../state/actions.ts'
import { Command } from './parts.tsx'

type Word = ConditionName | 'seed'
type Direction = LinkDirectionName | 'both'
/** Formatted settings, with keys such as `delay` and `send rate`. */
type Settings = Readonly<Record<string, string>>
/** What the user has entered, with the same keys. */
type Entries = Readonly<Record<string, string | File>>

const words: readonly Word[] = [...(Object.keys(conditionWords) as ConditionName[]), 'seed']
const directions: readonly Direction[] = ['both', ...linkDirections]
const titles: Readonly<Record<Direction, string>> = { both: 'Both ways', send: 'Send', receive: 'Receive' }

/** A link has one seed for both directions. */
const keyOf = (direction: Direction, word: Word): string =>
  direction === 'both' || word === 'seed' ? word : `${direction} ${word}`

interface ConditionsProps {
  readonly link: Settings
  /** Why nothing can be changed; empty: it can. */
  readonly obstacle: string
  readonly change: (request: LinkRequest) => Promise<void>
}

export function Conditions({ link, obstacle, change }: ConditionsProps): VNode {
  const [direction, setDirection] = useState<Direction>('both')
  const [entries, setEntries] = useState<Entries>({})
  const [problem, setProblem] = useState<Problem | null>(null)
  const submit = async (event: Event): Promise<void> => {
    event.preventDefault()
    const read = await readEntries(entries)
    setProblem('text' in read ? read : null)
    if ('text' in read) return setDirection(read.direction)
    await change({ set: read })
    setEntries((latest) => (latest === entries ? {} : latest))
  }
  const clear = (): void => {
    setProblem(null)
    setEntries({})
    void change({ reset: true, ...cutOf({ down: 'down' in link, carrier: !('carrier' in link) }) })
  }
  const others = Object.entries(link).filter(([key]) => key.includes(' ') && !key.startsWith(direction))
  const isPlain = Object.keys({ ...link, ...entries }).every((key) => key === 'down' || key === 'carrier')
  return (
    <form class="conditions" onSubmit={(event) => void submit(event)}>
      <div class="views" role="group" aria-label="Direction">
        {directions.map((one) => (
          <button key={one} type="button" aria-pressed={one === direction} onClick={() => setDirection(one)}>
            {titles[one]}
          </button>
        ))}
      </div>
      {words.map((word) => {
        const key = keyOf(direction, word)
        return (
          <Entry
            key={key}
            word={word}
            obstacle={obstacle}
            value={entries[key] ?? entries[word] ?? link[key] ?? link[word] ?? ''}
            differs={direction === 'both' && linkDirections.some((one) => `${one} ${word}` in link)}
            isInvalid={problem?.key === key}
            enter={(value) => setEntries((before) => ({ ...before, [key]: value }))}
          />
        )
      })}
      {others.length > 0 && <p>{`Also: ${joinLinkSettings(Object.fromEntries(others))}`}</p>}
      {problem !== null && (
        <p class="broken" role="alert">
          <CodeSpans text={problem.text} />
        </p>
      )}
      <div class="actions">
        <Action
          type="submit"
          obstacle={obstacle || (Object.keys(entries).length === 0 && 'Change a condition first')}
        >
          Set
        </Action>
        <Action
          type="button"
          obstacle={obstacle || (isPlain && 'This end has no conditions')}
          onClick={clear}
        >
          Clear
        </Action>
      </div>
    </form>
  )
}

interface EntryProps {
  readonly word: Word
  readonly value: string | File
  readonly obstacle: string
  /** The two directions have different values. */
  readonly differs: boolean
  readonly isInvalid: boolean
  readonly enter: (value: string | File) => void
}

function Entry({ word, value, obstacle, differs, isInvalid, enter }: EntryProps): VNode {
  const id = useId()
  const { brief, example, choices } =
    word === 'seed' ? { ...linkParameters.seed, choices: undefined } : conditionWords[word]
  const text = typeof value === 'string' ? value : value.name
  const shared = { id, name: word, disabled: obstacle !== '', 'aria-invalid': isInvalid }
  const unset = differs ? 'differs' : ['queue', 'target', 'interval'].includes(word) ? 'default' : 'none'
  const typed = (event: Event): void => enter((event.currentTarget as HTMLInputElement).value)
  const control = (): VNode => {
    if (choices !== undefined)
      return (
        <select {...shared} value={text || (differs ? unset : choices[0])} onChange={typed}>
          {differs && <option hidden>{unset}</option>}
          {choices.map((choice) => (
            <option key={choice}>{choice}</option>
          ))}
        </select>
      )
    if (word !== 'trace')
      return <input {...shared} value={text} placeholder={unset} autocomplete="off" onInput={typed} />
    if (text === '')
      return (
        <input
          {...shared}
          type="file"
          onChange={({ currentTarget }) => enter(currentTarget.files?.[0] ?? '')}
        />
      )
    return (
      <button
        {...shared}
        type="button"
        aria-label={`Remove ${text}`}
        onClick={() => enter('')}
      >{`× ${text}`}</button>
    )
  }
  const isTyped = choices === undefined && word !== 'trace'
  return (
    <div
      class="entry"
      title={obstacle || (isTyped ? `${brief}; such as ${example.replaceAll("'", '')}` : brief)}
    >
      <label for={id}>{word}</label>
      {control()}
    </div>
  )
}

interface Problem {
  readonly direction: Direction
  readonly key: string
  readonly text: string
}

/** Returns the change, or the first invalid entry. */
async function readEntries(entries: Entries): Promise<LinkChange | Problem> {
  let set: LinkChange = {}
  for (const [key, value] of Object.entries(entries)) {
    const [word, direction = 'both'] = key.split(' ').toReversed() as [Word, Direction?]
    try {
      const one = await readEntry(word, value)
      set = { ...set, ...(direction === 'both' ? one : { [direction]: { ...set[direction], ...one } }) }
    } catch (error: unknown) {
      const { message, remedy } = errorData(error)
      return { direction, key, text: `${message}: ${remedy}` }
    }
  }
  return set
}

/** Throws ViolinError `usage`. */
async function readEntry(word: Word, value: string | File): Promise<LinkChange> {
  const invalid = (hint: string): never => {
    throw new ViolinError('usage', `Not a valid ${word}`, hint)
  }
  if (typeof value !== 'string') {
    const content = await value
      .slice(0, maxTraceFileBytes + 1)
      .arrayBuffer()
      .catch(() => invalid('the file cannot be read; choose it again'))
    return { trace: parseTraceFile(new Uint8Array(content), value.name) }
  }
  const text = value.trim() || '0'
  if (word === 'seed') return { seed: parseLinkParameter(word, text) ?? invalid(linkParameterHint(word)) }
  return conditionWords[word].read(text) ?? invalid(conditionWords[word].hint)
}

/** Shows the commands that set the present conditions of `NAME/ENTITY:NIC`. */
export function SameCommands({ target, link }: { readonly target: string; readonly link: Settings }): VNode {
  const commands = directions.flatMap((direction) => {
    const flags = words.flatMap((word) => {
      const value = link[direction === 'both' ? word : `${direction} ${word}`]
      return value === undefined ? [] : `--${word} ${value.includes(' ') ? `'${value}'` : value}`
    })
    const limit = direction === 'both' ? '' : ` --direction ${direction}`
    return flags.length === 0 ? [] : `violin link set ${target}${limit} ${flags.join(' ')}`
  })
  return (
    <>
      {commands.map((text) => (
        <Command key={text} text={text} />
      ))}
    </>
  )
}
