/**
 * Finds the logins for registries that `docker login` and `podman login` stored for the user: in their files
 * (containers-auth.json(5)), or in a credential helper.
 */
import { once } from 'node:events'
import { readFile } from 'node:fs/promises'
import { homedir } from 'node:os'
import { join } from 'node:path'
import { text as readAll } from 'node:stream/consumers'
import * as z from 'zod'
import { reasonOf, ViolinError } from '#core/base/errors.ts'
import { decodeText } from '#core/base/text-file.ts'
import type { ImageReference } from '#core/spec/image-reference.ts'
import { spawn } from '#process/spawn.ts'
import { parseJson } from '#core/base/json.ts'

export type Login =
  | { readonly kind: 'password'; readonly user: string; readonly password: string }
  /** A refresh token of OAuth 2. */
  | { readonly kind: 'token'; readonly token: string }

export interface FoundLogin {
  /** Null: the user has none. */
  readonly login: Login | null
  /** The first file or helper that could not be read. Public images need no login, so this is no failure yet. */
  readonly problem: ViolinError | null
}

type Repository = Pick<ImageReference, 'registry' | 'repository'>

/** Time for a credential helper, which may ask the user for a passphrase. */
const helperTimeoutMs = 120_000
/** Name of Docker Hub in the files and helpers of docker. */
const dockerHub = 'https://index.docker.io/v1/'

const optionalText = z.string().nullish()
const storedLogin = z.object({
  auth: optionalText,
  username: optionalText,
  password: optionalText,
  identitytoken: optionalText
})
const loginFile = z.object({
  auths: z.record(z.string(), storedLogin.nullable()).nullish(),
  credHelpers: z.record(z.string(), z.string()).nullish(),
  credsStore: optionalText
})
const helperAnswer = z.object({ Username: z.string(), Secret: z.string() })

/** Returns the user's login for a repository. `env` is the environment of the user. */
export async function findLogin(repository: Repository, env: NodeJS.ProcessEnv): Promise<FoundLogin> {
  let problem: ViolinError | null = null
  for (const path of loginFiles(env)) {
    try {
      const login = await loginIn(await readLoginFile(path), repository, env)
      if (login !== null) return { login, problem }
    } catch (error: unknown) {
      if (!(error instanceof ViolinError)) throw error
      problem ??= error
    }
  }
  return { login: null, problem }
}

/** Returns the folder with the user's settings of podman. */
export function podmanFolder(env: NodeJS.ProcessEnv): string {
  return join(env['XDG_CONFIG_HOME'] || join(env['HOME'] || homedir(), '.config'), 'containers')
}

/** Returns the files in the order of podman. */
function loginFiles(env: NodeJS.ProcessEnv): string[] {
  const runtime = env['XDG_RUNTIME_DIR']
  const session = runtime ? join(runtime, 'containers') : `/run/containers/${process.getuid?.()}`
  return [
    env['REGISTRY_AUTH_FILE'] || join(session, 'auth.json'),
    join(podmanFolder(env), 'auth.json'),
    join(env['DOCKER_CONFIG'] || join(env['HOME'] || homedir(), '.docker'), 'config.json')
  ]
}

async function readLoginFile(path: string): Promise<z.infer<typeof loginFile>> {
  const invalid = (why: string): ViolinError =>
    new ViolinError('refused', `${path} ${why}`, 'correct or remove this file, and log in again')
  const bytes = await readFile(path).catch((error: NodeJS.ErrnoException) => {
    // The folder of podman belongs to root on a machine where root has logged in.
    const isAbsent = error.code === 'ENOENT' || (error.code === 'EACCES' && path.startsWith('/run/'))
    if (isAbsent) return new Uint8Array()
    throw invalid(`cannot be read: ${reasonOf(error)}`)
  })
  const json = parseJson(decodeText(bytes, path).trim() || '{}')
  if (json === null) throw invalid('is not JSON')
  const parsed = loginFile.safeParse(json)
  if (parsed.success) return parsed.data
  throw invalid(`has an invalid value at ${parsed.error.issues[0]?.path.join('.') || 'its top'}`)
}

async function loginIn(
  { auths, credHelpers, credsStore }: z.infer<typeof loginFile>,
  { registry, repository }: Repository,
  env: NodeJS.ProcessEnv
): Promise<Login | null> {
  const helper = Object.entries(credHelpers ?? {}).find(([key]) => scopeOf(key) === scopeOf(registry))
  const helperName = helper?.[1] ?? credsStore ?? ''
  const server = helper?.[0] ?? (scopeOf(registry) === 'docker.io' ? dockerHub : registry)
  const fromHelper = helperName === '' ? null : await askHelper(helperName, server, env)
  if (fromHelper !== null) return fromHelper
  // Podman stores logins for parts of a registry, too. The longest scope applies.
  const logins = Object.entries(auths ?? {})
    .filter(([key]) => `${scopeOf(registry)}/${repository}/`.startsWith(`${scopeOf(key)}/`))
    .toSorted(([a], [b]) => scopeOf(b).length - scopeOf(a).length)
    .flatMap(([, stored]) => loginOf(stored ?? {}) ?? [])
  return logins[0] ?? null
}

/** Returns `REGISTRY[/PATH]` for a key of a file. In the URLs that docker writes, the path is that of the API. */
function scopeOf(key: string): string {
  const scope = /^https?:\/\/([^/]*)/.exec(key)?.[1] ?? key.replace(/\/$/, '')
  return scope.replace(/^(index|registry-1)\.docker\.io(?=\/|$)/, 'docker.io')
}

function loginOf({ auth, username, password, identitytoken }: z.infer<typeof storedLogin>): Login | null {
  if (identitytoken) return { kind: 'token', token: identitytoken }
  const [user = '', ...rest] = Buffer.from(auth ?? '', 'base64')
    .toString()
    .split(':')
  if (rest.length > 0) return { kind: 'password', user, password: rest.join(':') }
  return username ? { kind: 'password', user: username, password: password ?? '' } : null
}

/** Runs `docker-credential-NAME get` (github.com/docker/docker-credential-helpers). Throws ViolinError `refused`. */
async function askHelper(name: string, server: string, env: NodeJS.ProcessEnv): Promise<Login | null> {
  const program = `docker-credential-${name}`
  const child = spawn('/usr/bin/env', [program, 'get'], {
    env,
    stdio: ['pipe', 'pipe', 'pipe'],
    timeout: helperTimeoutMs
  })
  child.stdin.on('error', () => undefined).end(server)
  const [output, errors] = await Promise.all([
    readAll(child.stdout),
    readAll(child.stderr),
    once(child, 'exit')
  ])
  if (output.trim() === 'credentials not found in native keychain') return null
  const answer = helperAnswer.safeParse(parseJson(output))
  if (child.exitCode === 0 && answer.success) {
    const { Username: user, Secret: secret } = answer.data
    if (secret === '') return null
    return user === '<token>'
      ? { kind: 'token', token: secret }
      : { kind: 'password', user, password: secret }
  }
  // The output of a helper that succeeded can contain a secret.
  const said = child.exitCode === 0 ? 'its answer is not valid' : `${output}\n${errors}`.trim().split('\n')[0]
  throw new ViolinError(
    'refused',
    child.exitCode === 127
      ? `${program} is not installed`
      : `${program} failed: ${said || 'it gives no answer'}`,
    `make this command work: echo ${server} | ${program} get`
  )
}

/** Returns undefined for other text. The parser's own message would quote passwords. */
