/** Commands that set up the accounts of a `netns` machine. They run in its first shell, where a failure only leaves a file as it is. */
import { toolsFolder } from '#images/layout.ts'
import { serviceAccountsScript } from '../service-accounts.ts'

const tools = `/${toolsFolder}`

/** Gives all users and groups of a container image the id of root: the namespace has no other, and programs that change their user would fail. */
const accountsOfRoot = [
  `${tools}/sed -i -E 's/^([^:]*:[^:]*):[0-9]+:[0-9]+:/\\1:0:0:/' /etc/passwd`,
  `${tools}/sed -i -E 's/^([^:]*:[^:]*):[0-9]+:/\\1:0:/' /etc/group`
]

/** The image `tiny` of `netns` machines has no accounts otherwise. */
const tinyAccounts = [
  String.raw`printf 'root:x:0:0:root:/root:/bin/sh\nnobody:x:65534:65534:nobody:/nonexistent:/bin/false\n' >/etc/passwd`,
  String.raw`printf 'root:x:0:\ntty:x:5:\nnogroup:x:65534:\n' >/etc/group`
]

/** The host's own accounts stay private. Its tcpdump refuses to start without this one. */
const hostAccounts = [...tinyAccounts, 'echo tcpdump:x:900:900::/nonexistent:/bin/false >>/etc/passwd']

/** The modes that an image would give these folders. */
const usualModes = ['chmod 1777 /var/tmp', 'chmod 700 /root']

/** No program can gain capabilities, so `ping` needs this range of groups. */
const permitPing = 'echo 0 65535 >/proc/sys/net/ipv4/ping_group_range'

/** Returns one command that always succeeds. A machine that starts from a `copy` has its accounts already. */
export function accountsScript(
  root: 'tiny' | 'host' | 'debian' | 'container' | 'copy',
  hasUsers: boolean
): string {
  const withUsers = {
    tiny: [...usualModes, ...tinyAccounts],
    host: [...usualModes, ...hostAccounts],
    debian: [serviceAccountsScript()],
    container: [],
    copy: []
  }
  const withRoot = { tiny: [], host: hostAccounts, debian: [], container: accountsOfRoot, copy: [] }
  const commands = hasUsers ? ['umask 022', permitPing, ...withUsers[root]] : withRoot[root]
  return commands.length === 0 ? ':' : `{ ${commands.join('\n')}\n:; } 2>/dev/null`
}
