/** Finds the login for a mirror: in its address, or in apt's files (apt_auth.conf(5)). */
import { globSync } from 'node:fs'
import { unescape } from 'node:querystring'
import { readOrEmpty } from '#process/files/read.ts'
import { portOf } from '../../download/proxy.ts'
import { aptPath } from './apt-settings.ts'

/** Scheme, login and rest of an address. Users do not always escape a `/` or `@` in their password. */
const addressWithLogin = /^(\w+:\/\/)([^/:]*(?::.*)?)@(.*)$/s

/** Separates an address from its login, which is `USER:PASSWORD` or null. */
export function splitLogin(text: string): { readonly address: string; readonly login: string | null } {
  const [, scheme, login, rest] = addressWithLogin.exec(text) ?? []
  if (login === undefined) return { address: text, login: null }
  return { address: `${scheme}${rest}`, login: unescape(login.includes(':') ? login : `${login}:`) }
}

/** Returns `USER:PASSWORD` of the first entry that matches a mirror; null: none does. */
export function aptLogin(mirror: URL): string | null {
  const folder = aptPath('Dir::Etc::netrcparts/d')
  const parts = folder === '' ? [] : globSync('*.conf', { cwd: folder }).map((name) => folder + name)
  for (const path of [aptPath('Dir::Etc::netrc/f'), ...parts.toSorted()]) {
    const entries = readOrEmpty(path)
      .replaceAll(/^\s*#.*/gm, '')
      .split(/(?:^|\s)machine\s+/)
    const entry = entries.slice(1).find((one) => matches(one.split(/\s/)[0] ?? '', mirror))
    if (entry === undefined) continue
    const field = (name: string): string => {
      const [, quoted, plain = ''] = new RegExp(`\\s${name}\\s+(?:"([^"]*)"|(\\S+))`).exec(entry) ?? []
      return quoted ?? plain
    }
    return `${field('login')}:${field('password')}`
  }
  return null
}

/** As in apt, an entry without a scheme applies only to HTTPS, and one without a port to all ports. */
function matches(machine: string, mirror: URL): boolean {
  const url = URL.parse(machine.includes('://') ? machine : `https://${machine}`)
  if (url?.protocol !== mirror.protocol || url.hostname !== mirror.hostname) return false
  const hasPort = /:\d+(\/|$)/.test(machine)
  return (!hasPort || portOf(url) === portOf(mirror)) && `${mirror.pathname}/`.startsWith(url.pathname)
}
