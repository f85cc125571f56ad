/** The logins of docker and podman. */
import assert from 'node:assert/strict'
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { test, type TestContext } from 'node:test'
import { findLogin } from '#images/container/login.ts'
import { requireReference } from '#core/spec/image-reference.ts'

/** Returns a function that finds the login for an image in a home folder with these files, or else the problem. */
function home(
  context: TestContext,
  files: Record<string, string | object>
): (image: string) => Promise<string> {
  const folder = mkdtempSync(join(tmpdir(), 'violin-login-'))
  context.after(() => rmSync(folder, { recursive: true }))
  for (const [name, content] of Object.entries(files)) {
    mkdirSync(dirname(join(folder, name)), { recursive: true })
    writeFileSync(join(folder, name), typeof content === 'string' ? content : JSON.stringify(content), {
      mode: 0o700
    })
  }
  const env = { HOME: folder, XDG_RUNTIME_DIR: folder, PATH: join(folder, 'bin') }
  return async (image) => {
    const { login, problem } = await findLogin(requireReference(image), env)
    return login === null ? (problem?.message.replace(folder, '~') ?? '') : Object.values(login).join(' ')
  }
}

const auth = (text: string): object => ({ auth: Buffer.from(text).toString('base64') })

test('finds logins by all forms of their keys, and those of podman first', async (t) => {
  const auths = {
    'https://index.docker.io/v1/': auth('hub:a:b'),
    'https://old.test': { username: 'u', password: 'p' },
    'azure.test': { ...auth('0000:'), identitytoken: 'refresh' },
    'quay.io': auth('docker:1'),
    'empty.test': {}
  }
  const find = home(t, {
    '.docker/config.json': `\ufeff${JSON.stringify({ auths })}\r\n`,
    '.config/containers/auth.json': {
      auths: { 'quay.io/team': auth('team:2'), 'quay.io/team/a': auth('a:3') }
    }
  })
  const expected = {
    'nginx:1': 'password hub a:b',
    'old.test/a': 'password u p',
    'old.test:5000/a': '',
    'azure.test/a': 'token refresh',
    'quay.io/teams/a': 'password docker 1',
    'quay.io/team/b': 'password team 2',
    'quay.io/team/a': 'password a 3',
    'empty.test/a': ''
  }
  for (const [image, login] of Object.entries(expected)) assert.equal(await find(image), login, image)
})

test('an empty file has no logins, and a damaged one is named without its content', async (t) => {
  const find = (content: string): Promise<string> => home(t, { '.docker/config.json': content })('nginx:1')
  for (const content of ['', ' \n', '{}', '{"auths":null}']) assert.equal(await find(content), '')
  assert.equal(await find('{"auths": secret'), '~/.docker/config.json is not JSON')
  assert.equal(await find('{"auths":[]}'), '~/.docker/config.json has an invalid value at auths')
})

test('asks credential helpers', async (t) => {
  const find = home(t, {
    '.docker/config.json': {
      credsStore: 'store',
      credHelpers: { 'cloud.test': 'cloud', 'gone.test': 'gone' }
    },
    'bin/docker-credential-cloud': `#!/bin/sh\necho '{"Username":"<token>","Secret":"'$1'"}'`,
    'bin/docker-credential-store': `#!/bin/sh
      read -r server
      case $server in
        https://index.docker.io/v1/) echo '{"ServerURL":"","Username":"me","Secret":"s"}' ;;
        locked.test) echo 'the keyring is locked'; exit 1 ;;
        *) echo 'credentials not found in native keychain'; exit 1 ;;
      esac`
  })
  assert.equal(await find('nginx:1'), 'password me s')
  assert.equal(await find('cloud.test/a'), 'token get')
  assert.equal(await find('other.test/a'), '')
  assert.equal(await find('locked.test/a'), 'docker-credential-store failed: the keyring is locked')
  assert.equal(await find('gone.test/a'), 'docker-credential-gone is not installed')
})
