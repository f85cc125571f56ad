/** The list of all keys. */
import type { VNode } from 'preact'
import { keyHelp } from '../../state/keys.ts'

export function Help({ close }: { readonly close: () => void }): VNode {
  return (
    <div class="help" role="dialog" aria-label="Keys" onClick={close}>
      <dl>
        {keyHelp.map(([key, text]) => (
          <div key={key}>
            <dt>
              <kbd>{key}</kbd>
            </dt>
            <dd>{text}</dd>
          </div>
        ))}
      </dl>
    </div>
  )
}
