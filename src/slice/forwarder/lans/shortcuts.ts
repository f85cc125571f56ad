/** Connects the shortcuts of a vLAN (core/shortcuts) to the trunks and to its fabric. */
import type { HostKey, LanKey } from '#core/base/ids.ts'
import type { Tags } from '#core/election/types.ts'
import { encodeShortcutMessage } from '#core/shortcuts/message.ts'
import { Shortcuts } from '#core/shortcuts/shortcuts.ts'
import type { ShortcutTable } from '#frame/shortcut-table.ts'
import { controlType } from '#frame/trunk/control.ts'
import type { Trunks } from '../trunks/trunks.ts'

export function createShortcuts(
  self: HostKey,
  lan: LanKey,
  tags: Tags,
  table: ShortcutTable,
  trunks: Trunks
): Shortcuts {
  return new Shortcuts({
    self,
    tags: {
      allocate: (peer) => {
        const tag = tags.allocate(peer)
        trunks.toPeer(peer).tags.accept(tag, lan)
        return tag
      },
      release: (peer, tag) => {
        trunks.toPeer(peer).tags.retire(tag, lan)
        tags.release(peer, tag)
      }
    },
    send: (to, message) =>
      trunks.toPeer(to).control.queue(controlType.shortcut, lan, encodeShortcutMessage(message)),
    setShortcut: (peer, shortcut) => table.set(trunks.toPeer(peer).index, shortcut),
    takeUse: (peer) => table.takeUse(trunks.toPeer(peer).index),
    roundTripMs: (host) => trunks.find(host)?.paths.current?.rttMs ?? null,
    needTrunk: (host) => trunks.noteUse(host)
  })
}
