/** The actions of the page on the chosen VIOLIN. Each action reports its progress in the footer. */
import type { Service } from '#api/contract.ts'
import { ask, follow } from './api.ts'

/** Time to wait for the effect of an action. */
const actionTimeoutMs = 60_000

export type LinkChange = Pick<Parameters<Service['link']>[0], 'set' | 'reset' | 'down' | 'carrier'>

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
}

export function createActions(
  violin: string,
  report: (text: string) => void,
  openConsole: (entity: string) => void,
  toggleCapture: (part: string) => void
): Actions {
  const run = (
    doing: string,
    done: string,
    action: (warnings: string[]) => Promise<unknown>
  ): Promise<void> => {
    report(doing)
    const warnings: string[] = []
    const ended = action(warnings).then(
      () => done,
      (error: unknown) => (error as Error).message
    )
    return ended.then((text) => report([text, ...warnings].join('; ')))
  }
  const timeoutMs = actionTimeoutMs
  const power = async (entity: string, on: boolean, warnings: string[]): Promise<void> =>
    void warnings.push(...((await ask('power', { violin, entity, on, timeoutMs })).warnings ?? []))
  return {
    openConsole,
    toggleCapture,
    power: (entity, on) =>
      run(`${on ? 'Starting' : 'Stopping'} ${entity}…`, `${entity} ${on ? 'runs' : 'stopped'}`, (warnings) =>
        power(entity, on, warnings)
      ),
    restart: (entity) =>
      run(`Restarting ${entity}…`, `${entity} runs again`, async (warnings) => {
        await power(entity, false, warnings)
        await power(entity, true, warnings)
      }),
    move: (entity, to) =>
      run(`Moving ${entity} to ${to}…`, `${entity} runs on ${to}`, async (warnings) => {
        for await (const row of follow('move', { violin, entity, to, timeoutMs }))
          if (row.kind === 'warning') warnings.push(row.text)
      }),
    moveVswitch: (lan, to) =>
      run(`Moving the vSwitch of ${lan} to ${to}…`, `${to} switches ${lan}`, () =>
        ask('migrate', { violin, lan, to })
      ),
    setLink: (entity, nic, change) => {
      const link = `link of ${entity}:${nic}`
      const result = change.down === undefined ? 'changed' : change.down ? 'is cut' : 'is restored'
      return run(`Changing the ${link}…`, `The ${link} ${result}`, () =>
        ask('link', { violin, entity, nic, ...change, timeoutMs })
      )
    }
  }
}
