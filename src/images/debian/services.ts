/** Adapts the few programs that need more than their accounts, folders and init scripts to start in a machine. */
import { existsSync } from 'node:fs'
import { appendFile, mkdir, rename, symlink, writeFile } from 'node:fs/promises'
import { basename, dirname, join, relative } from 'node:path'
import { beforeServicePath } from '../layout.ts'
import { simulateIds } from './init-scripts.ts'

const sshdConfig = 'Include /etc/ssh/sshd_config.d/*.conf\nSubsystem sftp internal-sftp\n'

/** dnsmasq would switch to the user `nobody`. It refuses repeated flags, but its file can repeat them. */
const dnsmasqAsRoot =
  'case " $*" in *\\ -[ug]* | *--user* | *--group*) ;; *) set -- --user=root --group= "$@"; esac'

/** Commands for the files that the units and scripts of these services read. */
const addedSettings: Readonly<Record<string, readonly string[]>> = {
  // A key in the image would be the same in all machines.
  'etc/default/named': ['[ -e /etc/bind/rndc.key ] || rndc-confgen -a -q -u bind'],
  'etc/apache2/envvars': [
    // Its init script clears the environment.
    `. ${beforeServicePath}`,
    '# Apache refuses a user with the id of root.',
    'if [ "$(id -u "$APACHE_RUN_USER")" = 0 ]; then',
    '  export APACHE_RUN_USER=nobody APACHE_RUN_GROUP=nogroup',
    // apachectl would give them to that user, which a `netns` machine can lack.
    '  mkdir -p "$APACHE_RUN_DIR/socks" "$APACHE_LOCK_DIR"',
    'fi'
  ]
}

/** Prepares the services that the image contains. */
export async function prepareServices(root: string): Promise<void> {
  await wrapForSetgroups(root, 'usr/bin/tcpdump')
  if (existsSync(join(root, 'usr/sbin/dnsmasq'))) await wrap(root, 'usr/sbin/dnsmasq', [], dnsmasqAsRoot)
  // Configurations of Quagga log there.
  if (existsSync(join(root, 'usr/lib/frr')))
    for (const name of ['quagga', 'zebra']) await mkdir(join(root, 'var/log', name), { recursive: true })
  if (existsSync(join(root, 'usr/sbin/sshd'))) {
    await wrapForSetgroups(root, 'usr/sbin/sshd', ['mkdir -p /run/sshd', 'ssh-keygen -A >/dev/null'])
    await writeFile(join(root, 'etc/ssh/sshd_config'), sshdConfig)
  }
  if (existsSync(join(root, 'usr/sbin/bird')))
    await wrapForSetgroups(root, 'usr/sbin/bird', ['mkdir -p /run/bird'])
  // Without this file, the init script of the server does nothing, and reports success.
  if (existsSync(join(root, 'etc/init.d/isc-dhcp-server')))
    await writeFile(join(root, 'etc/default/isc-dhcp-server'), 'INTERFACESv4=""\nINTERFACESv6=""\n')
  for (const [path, lines] of Object.entries(addedSettings))
    if (existsSync(join(root, path))) await appendFile(join(root, path), `\n${lines.join('\n')}\n`)
}

/**
 * Replaces a program by a wrapper. The program changes its groups and ends if that fails, as in the namespace of a
 * `netns` entity. There the wrapper preloads libraries that simulate success. `first`: commands to run before.
 */
async function wrapForSetgroups(root: string, program: string, first: readonly string[] = []): Promise<void> {
  await wrap(root, program, first, simulateIds)
}

/** Replaces a program by a script that runs `first`, then `inNetns` if it cannot change its groups, and then the program. */
async function wrap(root: string, program: string, first: readonly string[], inNetns: string): Promise<void> {
  const moved = join('usr/lib/violin', basename(program))
  const wrapper = join('usr/lib/violin/wrappers', basename(program))
  const script = [
    '#!/bin/sh',
    ...first,
    'read -r setgroups </proc/self/setgroups',
    `[ "$setgroups" = allow ] || ${inNetns}`,
    `exec /${moved} "$@"`,
    ''
  ]
  await mkdir(join(root, dirname(wrapper)), { recursive: true })
  await rename(join(root, program), join(root, moved))
  await writeFile(join(root, wrapper), script.join('\n'), { mode: 0o755 })
  // AppArmor selects a profile of the host by the resolved path, also in a machine. That profile would deny the `exec`.
  await symlink(relative(dirname(program), wrapper), join(root, program))
}
