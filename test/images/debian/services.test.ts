import assert from 'node:assert/strict'
import { mkdir, mkdtemp, readFile, readlink, rm, stat, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { test } from 'node:test'
import { writeAccounts } from '#images/debian/accounts.ts'
import { prepareServices } from '#images/debian/services.ts'

test('services of added packages start without their installation scripts', async (context) => {
  const root = await mkdtemp(join(tmpdir(), 'services-'))
  context.after(() => rm(root, { recursive: true }))
  const files = {
    'usr/share/base-passwd/passwd.master':
      'root:*:0:0:root:/root:/bin/bash\nwww-data:*:33:33:www-data:/var/www:/usr/sbin/nologin\nnobody:*:65534:65534::/:/x\n',
    'usr/share/base-passwd/group.master': 'root:*:0:\ntty:*:5:\ndip:*:30:\nwww-data:*:33:\nstaff:*:50:\n',
    'usr/bin/tcpdump': 'tcpdump',
    'usr/sbin/sshd': 'sshd',
    'usr/sbin/bird': 'bird',
    'etc/ssh/ssh_config': ''
  }
  for (const [path, content] of Object.entries(files)) {
    await mkdir(join(root, dirname(path)), { recursive: true })
    await writeFile(join(root, path), content)
  }
  await writeAccounts(root, { users: ['sshd', 'bird', 'nobody'], groups: ['staff'] })
  await prepareServices(root)
  const textOf = (path: string): Promise<string> => readFile(join(root, path), 'utf8')
  const accounts = (await textOf('etc/passwd')).split('\n').map((row) => row.split(':').slice(0, 4).join(':'))
  assert.ok(accounts.includes('nobody:*:65534:65534'))
  for (const name of ['www-data', 'sshd', 'bird'])
    assert.deepEqual(
      accounts.filter((row) => row.startsWith(`${name}:`)),
      [`${name}:*:0:0`],
      'a netns entity has no other user than root'
    )
  assert.match(await textOf('etc/group'), /^root:\*:0:\nstaff:\*:50:\n(.*:\*:0:\n)+$/)
  for (const [name, program] of [
    ['tcpdump', 'usr/bin/tcpdump'],
    ['bird', 'usr/sbin/bird'],
    ['sshd', 'usr/sbin/sshd']
  ] as const) {
    assert.match(await textOf(program), new RegExp(`\nexec /usr/lib/violin/${name} "\\$@"\n$`))
    assert.equal(
      await readlink(join(root, program)),
      `../lib/violin/wrappers/${name}`,
      'no AppArmor profile of the host has this path'
    )
    assert.equal((await stat(join(root, program))).mode & 0o777, 0o755)
    assert.equal(await textOf(`usr/lib/violin/${name}`), name)
  }
})
