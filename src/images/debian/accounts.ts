/**
 * Writes the accounts of an image. Those of services have the id of root, because the namespace of a `netns` machine has no
 * other user. Other machines give them ids of their own when they start (slice/machines/service-accounts.ts).
 */
import { readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import type { ServiceNeeds } from '#core/debian/service-needs.ts'

/** Accounts that every Debian has, and that services use: that of web servers, and the group to which sshd gives terminals. */
const usedByServices: readonly string[] = ['www-data', 'tty']

export async function writeAccounts(
  root: string,
  needs: Pick<ServiceNeeds, 'users' | 'groups'>
): Promise<void> {
  const master = (name: string): Promise<string> =>
    readFile(join(root, 'usr/share/base-passwd', `${name}.master`), 'utf8')
  const passwd = (await master('passwd')).replace(/^(root:[^\n]*:)[^:\n]*$/m, '$1/bin/sh')
  const users = withAccounts(passwd, needs.users, (name) => `${name}:*:0:0:${name}:/root:/bin/sh\n`)
  await writeFile(join(root, 'etc/passwd'), users)
  // dnsmasq would switch to the group `dip`, if it exists.
  const group = (await master('group')).replace(/^dip:.*\n/m, '')
  const groups = withAccounts(group, [...needs.users, ...needs.groups], (name) => `${name}:*:0:\n`)
  await writeFile(join(root, 'etc/group'), groups)
}

/** Returns Debian's own list of accounts with rows for services. */
function withAccounts(master: string, names: readonly string[], rowOf: (name: string) => string): string {
  const rows = new Map(master.match(/.+\n/g)?.map((row) => [row.replace(/:.*/s, ''), row]))
  for (const name of usedByServices) if (rows.delete(name)) rows.set(name, rowOf(name))
  for (const name of names) rows.getOrInsertComputed(name, rowOf)
  return [...rows.values()].join('')
}
