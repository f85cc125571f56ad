/** Finds the accounts and folders that the installation of packages would create for their services. Pure. */
import { callsIn, isPlainPath } from './install-script.ts'

export interface ServiceNeeds {
  readonly users: readonly string[]
  readonly groups: readonly string[]
  /** Folders to create. Those below /run vanish at each boot. */
  readonly folders: readonly string[]
  /** The account that may write to a path, as its owner or its group. The path can be a file, or be missing. */
  readonly writers: ReadonlyMap<string, string>
}

export interface PackageTexts {
  readonly scripts: readonly string[]
  /** The joined files of sysusers.d(5). */
  readonly sysusers: string
  /** The joined files of tmpfiles.d(5). */
  readonly tmpfiles: string
  /** The files of systemd.service(5). */
  readonly units: readonly string[]
}

/** Scripts also create folders elsewhere, but only for upgrades and for their own use. */
const stateFolder = /^\/(?:run|srv|var\/(?:cache|lib|log|spool|www))\/./

export function serviceNeedsOf({ scripts, sysusers, tmpfiles, units }: PackageTexts): ServiceNeeds {
  const calls = (names: string): string[][] => scripts.flatMap((script) => callsIn(script, names))
  // Without this option, `adduser` can also add a user to a group.
  const isOfSystem = (words: readonly string[]): boolean => words.includes('--system') || words.includes('-r')
  const userCalls = calls('adduser|useradd').filter(isOfSystem)
  const declared = (type: RegExp): string[] => rowsOf(sysusers, type).map(([, name = '']) => name)
  const users = namesAmong([...userCalls.map(accountOf), ...declared(/^u!?$/)])
  const groups = namesAmong([
    ...calls('addgroup|groupadd').filter(isOfSystem).map(accountOf),
    ...declared(/^g$/)
  ])
  const installs = calls('install').filter((words) => words.includes('-d'))
  const temporary = rowsOf(tmpfiles, /^[dD]$/)
  const homes = userCalls.map((words) => [valueOf(words, '--home'), accountOf(words)])
  const writable = units.map(writablePathsOf)
  const folders = [
    ...[...calls('mkdir'), ...installs].flat(),
    ...temporary.map(([, path = '']) => path),
    ...homes.map(([path = '']) => path),
    ...writable.flat()
  ]
  const writers = new Map<string, string>()
  for (const words of [
    ...homes,
    ...writable,
    ...calls('chown|chgrp|dpkg-statoverride'),
    ...installs,
    ...temporary
  ]) {
    const writer = words
      .flatMap((word) => word.split(':'))
      .find((one) => users.includes(one) || one === 'www-data')
    if (writer !== undefined) for (const path of statePaths(words)) writers.set(path, writer)
  }
  return { users, groups, folders: statePaths(folders), writers }
}

/** Returns the user of a unit, and the paths that the unit permits this user to change. Empty for a unit of root. */
function writablePathsOf(unit: string): string[] {
  const user = /^User=(\S+)/m.exec(unit)?.[1]
  const lists = Array.from(unit.matchAll(/^ReadWrite(?:Paths|Directories)=(.*)/gm), ([, list = '']) => list)
  const paths = lists.flatMap((list) => list.match(/\/\S+/g) ?? [])
  // A name with a dot, such as `shop.pid`, is probably a file.
  return user === undefined ? [] : [user, ...paths.filter((path) => !path.includes('.'))]
}

function rowsOf(text: string, type: RegExp): string[][] {
  return text
    .split('\n')
    .map((line) => line.trim().split(/\s+/))
    .filter(([first = '']) => type.test(first))
}

/** Options of adduser and useradd that scripts also write after the name. */
const optionWithValue = /^(?:--(?:home|home-dir|shell|ingroup|gid|uid|gecos|comment)|-[cdgGsu])$/

/** Returns the last argument that is neither an option nor its value. */
function accountOf(words: readonly string[]): string {
  return (
    words.findLast((word, at) => !word.startsWith('-') && !optionWithValue.test(words[at - 1] ?? '')) ?? ''
  )
}

function valueOf(words: readonly string[], option: string): string {
  return words.find((_, at) => words[at - 1] === option) ?? ''
}

function namesAmong(words: readonly string[]): string[] {
  return [...new Set(words.filter((word) => /^[A-Za-z_][\w-]{0,31}$/.test(word)))]
}

function statePaths(words: readonly string[]): string[] {
  const paths = words
    .filter(isPlainPath)
    .map((path) => path.replace(/^\/var\/run\//, '/run/').replace(/\/$/, ''))
  return [...new Set(paths.filter((path) => stateFolder.test(path)))]
}
