/** Connects the shortcuts of a vLAN (core/shortcuts) to the trunks and to its fabric. */
import type { HostKey, LanKey } from '#core/base/ids.ts'
import { encodeShortcutMessage } from '#core/shortcuts/message.ts'
import { Shortcuts } from '#core/shortcuts/shortcuts.ts'
import type { ShortcutTable } from '#frame/shortcut-table.ts'
import { controlType } from '#frame/trunk/control.ts'
import type { Trunks } from '../trunks/trunks.ts'
import { acceptingTags } from './accepting-tags.ts'

export function createShortcuts(self: HostKey, lan: LanKey, table: ShortcutTable, trunks: Trunks): Shortcuts {
  return new Shortcuts({
    self,
    tags: acceptingTags(lan, trunks),
    send: (to, message) =>
      trunks.toPeer(to).control.queue(controlType.shortcut, lan, encodeShortcutMessage(message)),
    setShortcut: (peer, shortcut) => table.set(trunks.toPeer(peer).index, shortcut),
    takeUse: (peer) => table.takeUse(trunks.toPeer(peer).index),
    roundTripMs: (host) => trunks.find(host)?.paths.current?.rttMs ?? null,
    needTrunk: (host) => trunks.noteUse(host)
  })
}
