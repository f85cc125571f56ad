/** Adds a `systemctl` that runs the units and init scripts of packages in a machine without an init system. */
import { lstatSync } from 'node:fs'
import { mkdir, rm, writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import type { ServiceNeeds } from '#core/debian/service-needs.ts'
import { readShellFile } from '#process/shell-file.ts'
import { beforeServicePath, ownFolder } from '../layout.ts'

/** Preloads libraries that simulate the changes of users and groups, which fail in a namespace whose only user is root. */
export const simulateIds: string = [
  "export LD_PRELOAD='libnss_wrapper.so libuid_wrapper.so'",
  'UID_WRAPPER=1 UID_WRAPPER_ROOT=1 NSS_WRAPPER_PASSWD=/etc/passwd NSS_WRAPPER_GROUP=/etc/group'
].join(' ')

/** Replaces the unit of FRR, which would end the daemons that VIOLIN has started, and not start them again. */
const frrScript = `#!/bin/sh
if [ "$1" != status ] && pidof zebra >/dev/null && ! pidof watchfrr >/dev/null; then
  echo 'VIOLIN runs FRR in this machine; use vtysh, or violin restart' >&2
  exit 1
fi
exec /usr/lib/frr/frrinit.sh "$@"
`

export async function prepareInitScripts(root: string, needs: ServiceNeeds): Promise<void> {
  await rm(join(root, 'usr/lib/systemd/system/frr.service'), { force: true })
  const systemctl = [
    readShellFile('unit.sh', import.meta.url),
    readShellFile('systemctl.sh', import.meta.url)
  ]
  const files = [
    [beforeServicePath, beforeService(needs), 0o644],
    ['/usr/lib/lsb/init-functions.d/50-violin', `${readShellFile('init-hook.sh', import.meta.url)}\n`, 0o644],
    ['/etc/init.d/frr', frrScript, 0o755],
    [`/${ownFolder}/systemctl`, `#!/bin/sh\n${systemctl.join('\n')}\n`, 0o755],
    ['/usr/bin/systemctl', `#!/bin/sh\nexec /${ownFolder}/systemctl "$@"\n`, 0o755]
  ] as const
  for (const [path, text, mode] of files) {
    // A package that the user added, such as systemd, can contain the program itself.
    if (lstatSync(join(root, path), { throwIfNoEntry: false }) !== undefined) continue
    await mkdir(join(root, dirname(path)), { recursive: true })
    await writeFile(join(root, path), text, { mode })
  }
}

/**
 * The image cannot have these folders and owners: /run is empty at each boot, and the ids depend on the machine. A failure
 * is printed, but the folder can belong to another service than the one that starts.
 */
function beforeService({ folders, writers }: ServiceNeeds): string {
  const temporary = ['/run/lock', ...folders.filter((path) => path.startsWith('/run/'))]
  const lines = [
    `mkdir -p ${temporary.join(' ')} || :`,
    // A folder keeps the owner that the user has chosen.
    ...Array.from(writers, ([path, user]) => `[ ! -O ${path} ] || chown ${user}:${user} ${path} || :`),
    `! grep -qs deny /proc/self/setgroups || ${simulateIds}`
  ]
  return `${lines.join('\n')}\n`
}
