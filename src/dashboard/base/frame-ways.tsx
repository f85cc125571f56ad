/** The part of a vLAN's panel that says which way its frames take between hosts. */
import type { VNode } from 'preact'
import type { ShowLan } from '#api/results.ts'
import { describeOtherFrames, type Shortcut, shortcutKey } from '#picture/shortcuts.ts'

interface FrameWaysProps {
  readonly lan: ShowLan
  /** Of all vLANs; null: they are not known. */
  readonly shortcuts: readonly Shortcut[] | null
}

export function FrameWays({ lan, shortcuts }: FrameWaysProps): VNode {
  const own = shortcuts?.filter((one) => one.lan === lan.name)
  return (
    <section class="ways">
      <h3>Frames between hosts</h3>
      <ul>
        {own?.map((one) => (
          <li key={shortcutKey(one)}>{`Unicast ${one.hosts.join(' ↔ ')}: shortcut`}</li>
        ))}
      </ul>
      <p class="dim">{describeOtherFrames(lan, own?.length ?? null)}</p>
    </section>
  )
}
