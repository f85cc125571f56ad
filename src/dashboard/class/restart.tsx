/** The question before a restart or a reset of one machine, with what the machine would lose. */
import type { VNode } from 'preact'
import { CodeSpans } from '../base/code-spans.tsx'
import { Dialog } from './dialog.tsx'
import { askClass, useOneAnswer } from './requests.ts'

const changes = {
  restart: { label: 'Restart', preview: 'losses', route: 'restart', stays: 'Hand-ins do not change.' },
  reset: {
    label: 'Reset',
    preview: 'resetLosses',
    route: 'resetMachine',
    stays:
      'It starts with the files of the exercise. Shared folders, other machines and hand-ins do not change.'
  }
} as const

export interface Restart {
  readonly entity: string
  readonly change: keyof typeof changes
}

interface RestartProps extends Restart {
  readonly student: string
  readonly refresh: () => Promise<void>
  readonly closed: () => void
}

export function RestartDialog({ student, entity, change, refresh, closed }: RestartProps): VNode {
  const { label, preview, route, stays } = changes[change]
  const { value: losses, problem } = useOneAnswer(() => askClass(preview, student, { entity }))
  const isLoading = losses === null && problem === ''
  const act = (): Promise<unknown> => askClass(route, student, { entity }).finally(refresh)
  return (
    <Dialog
      title={`${label} ${entity}?`}
      subject={`The ${change}`}
      choices={[{ label, act }]}
      isLoading={isLoading}
      closed={closed}
    >
      <p>{isLoading ? 'Finding out what would be lost…' : `${entity} loses:`}</p>
      <ul hidden={isLoading}>
        {change === 'reset' && (
          <li>
            <b>every file that you created or changed</b>
          </li>
        )}
        {losses?.map((loss) => (
          <li key={loss}>{loss}</li>
        ))}
        {problem !== '' && (
          <li>
            its typed settings, which cannot be listed: <CodeSpans text={problem} />
          </li>
        )}
        <li>other settings that you typed, such as MTUs and those of sysctl</li>
        <li>the programs that you started, and its open consoles</li>
      </ul>
      <p class="dim">{stays}</p>
    </Dialog>
  )
}
