/** The buttons of the topology editor, and their keys. One that cannot act reports the reason. */
import type { VNode } from 'preact'
import { Action } from '../base/action.tsx'
import { useKeys } from '../state/keys.ts'
import { saveFile } from '../state/save-file.ts'
import type { Draft } from './draft.ts'

/** A text is the reason why the action is impossible now. */
type Command = (() => void) | string

interface ButtonsProps {
  readonly draft: Draft
  readonly changes: number
  /** The VIOLIN does not exist yet. */
  readonly isNew: boolean
  readonly report: (text: string) => void
}

export function Buttons({ draft, changes, isNew, report }: ButtonsProps): VNode {
  const { source, isEdited, isApplying } = draft
  const hasFile = source?.file !== undefined
  const whenIdle = (action: Command): Command => (isApplying ? 'Wait until the changes are applied' : action)
  const undo = whenIdle(draft.undo ?? 'There is no earlier edit')
  const redo = whenIdle(draft.redo ?? 'There is no later edit')
  const run = (action: Command) => (): void => (typeof action === 'string' ? report(action) : action())
  useKeys({ 'Ctrl-z': run(undo), 'Ctrl-y': run(redo), 'Ctrl-Shift-z': run(redo) })
  const button = (label: string, action: Command, style = ''): VNode => (
    <Action class={style} obstacle={typeof action === 'string' && action} onClick={run(action)}>
      {label}
    </Action>
  )
  const apply = `${hasFile && isEdited ? 'Save and apply' : 'Apply'}${changes === 0 ? '' : ` ${changes}`}`
  return (
    <div class="actions">
      {button(isApplying ? 'Applying…' : apply, whenIdle(applyAction(draft, changes)), 'main')}
      {hasFile && button('Save', isEdited ? draft.save : 'The file already has this text')}
      {button('Download', source === null ? 'The text is still loading' : () => download(source.text))}
      {button('Undo', undo)}
      {button('Redo', redo)}
      {button('Discard', whenIdle(isEdited || hasFile || isNew ? draft.discard : 'The text has no edits'))}
    </div>
  )
}

function applyAction({ planned, isEdited, apply }: Draft, changes: number): Command {
  if (planned === null) return isEdited ? 'The text is still being checked' : 'The text has no edits'
  if ('problem' in planned) return `The text has a mistake: ${planned.problem.message}`
  const { refused } = planned.plan
  if (refused !== undefined) return `${refused.message}; ${refused.remedy}`
  return changes === 0 ? 'The VIOLIN already matches this text' : apply
}

function download(text: string): void {
  const [, name = 'topology'] = /^name: *([a-z0-9-]+)/m.exec(text) ?? []
  saveFile(`${name}.violin.yaml`, new Blob([text]))
}
