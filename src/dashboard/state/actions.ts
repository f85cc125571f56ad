/** The actions of the page on the chosen VIOLIN. Each action reports its progress in the footer. */
import type { Service } from '#api/contract.ts'
import type { WrittenFault } from '#api/pages/dashboard.ts'
import type { ActiveFault } from '#core/faults/active.ts'
import { formatTime } from '../base/time.ts'
import { answerOf, ask, follow } from './api.ts'

/** Time to wait for the effect of an action. */
const actionTimeoutMs = 60_000

export type LinkChange = Pick<Parameters<Service['link']>[0], 'set' | 'reset' | 'down' | 'carrier'>

/** The progress or result of the last action. */
export interface Message {
  readonly text: string
  readonly isError: boolean
}

export interface Actions {
  readonly openConsole: (entity: string) => void
  /** Starts a capture of `ENTITY:NIC` or of a vLAN, or ends it. */
  readonly toggleCapture: (part: string) => void
  readonly restart: (entity: string) => void
  readonly power: (entity: string, on: boolean) => void
  readonly move: (entity: string, to: string) => void
  readonly moveVswitch: (lan: string, to: string) => void
  /** Resolves when the change has ended, also if it failed. */
  readonly setLink: (entity: string, nic: string, change: LinkChange) => Promise<void>
  readonly inject: (fault: WrittenFault) => void
  readonly heal: (fault: ActiveFault) => void
}

type Report = (text: string, isError?: boolean) => void

/** Reports an action while it runs, and then its result and its notes, or the cause of its error. */
async function runReported(
  report: Report,
  doing: string,
  done: string,
  action: (notes: string[]) => Promise<unknown>
): Promise<void> {
  report(`${doing}…`)
  const notes: string[] = []
  try {
    await action(notes)
    // The message stays when the state changes again.
    report(`At ${formatTime(Date.now())}: ${[done, ...notes].join('; ')}`)
  } catch (error: unknown) {
    report(`${doing}: ${[...notes, (error as Error).message].join('; ')}`, true)
  }
}

function linkResult({ reset, down }: LinkChange): string {
  if (reset === true) return 'has no conditions'
  if (down === undefined) return 'changed'
  return down ? 'is cut' : 'is restored'
}

export function createActions(
  violin: string,
  report: Report,
  openConsole: (entity: string) => void,
  toggleCapture: (part: string) => void
): Actions {
  const run = runReported.bind(null, report)
  const timeoutMs = actionTimeoutMs
  const power = async (entity: string, on: boolean, notes: string[]): Promise<void> =>
    void notes.push(...((await ask('power', { violin, entity, on, timeoutMs })).warnings ?? []))
  return {
    openConsole,
    toggleCapture,
    power: (entity, on) =>
      run(`${on ? 'Starting' : 'Stopping'} ${entity}`, `${entity} ${on ? 'runs' : 'stopped'}`, (notes) =>
        power(entity, on, notes)
      ),
    restart: (entity) =>
      run(`Restarting ${entity}`, `${entity} runs again`, async (notes) => {
        await power(entity, false, notes)
        await power(entity, true, notes)
      }),
    move: (entity, to) =>
      run(`Moving ${entity} to ${to}`, `${entity} runs on ${to}`, async (notes) => {
        for await (const row of follow('move', { violin, entity, to, timeoutMs }))
          if (row.kind === 'warning') notes.push(row.text)
      }),
    moveVswitch: (lan, to) =>
      run(`Moving the vSwitch of ${lan} to ${to}`, `${to} switches ${lan}`, () =>
        ask('migrate', { violin, lan, to })
      ),
    setLink: (entity, nic, change) => {
      const link = `link of ${entity}:${nic}`
      return run(`Changing the ${link}`, `The ${link} ${linkResult(change)}`, () =>
        ask('link', { violin, entity, nic, ...change, timeoutMs })
      )
    },
    inject: (fault) =>
      run('Injecting a fault', 'The fault was injected', async (notes) =>
        notes.push(...((await answerOf('api/fault', { violin, ...fault, timeoutMs })) as string[]))
      ),
    heal: ({ id }) =>
      run('Healing a fault', 'The fault has ended', () => ask('heal', { violin, ids: [id], timeoutMs }))
  }
}
