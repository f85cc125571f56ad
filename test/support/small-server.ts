/** Runs programs of a lab's host in a memory control group, as on a small server without swap. */
import { execFileSync } from 'node:child_process'
import { chmodSync, cpSync, existsSync, mkdtempSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, join, resolve } from 'node:path'
import type { LabHost } from '#test-mesh/host.ts'
import type { Lab } from '#test-mesh/lab.ts'
import { groupsRoot, removeGroup } from '#process/confinement/control-groups.ts'
import { moduleFolders, nativeModules } from '#process/native-modules.ts'
import { succeeded, until } from './world.ts'

/** A command that lacks memory keeps the processor busy, so the lab would wait for it without end. */
const commandTimeoutMs = 120_000
const hierarchy = join(groupsRoot, 'memory')
/** The group becomes the root of its hierarchy, as in a container. Otherwise slices would get groups outside of it. */
const enter = `echo 0 >"$0/cgroup.procs" && mount --bind "$0" ${hierarchy} && exec "$@"`

export const hasMemoryGroups: boolean = existsSync(join(hierarchy, 'memory.limit_in_bytes'))

export class SmallServer implements AsyncDisposable {
  readonly #host: LabHost
  readonly #installation: string
  readonly #group = mkdtempSync(join(hierarchy, 'small-server-'))

  constructor(host: LabHost, memoryMiB: number) {
    this.#host = host
    this.#installation = join(dirname(host.folder), `${host.name}-installation`)
    chmodSync(this.#group, 0o755)
    writeFileSync(join(this.#group, 'memory.limit_in_bytes'), `${memoryMiB}M`)
    writeFileSync(join(this.#group, 'memory.swappiness'), '0')
    install(this.#installation)
    dropFromCache(this.#installation)
  }

  /** Runs `violin ARGS` in the group, and returns its output. Throws if it fails. */
  async violin(...args: readonly string[]): Promise<string> {
    const command = [join(this.#installation, 'bin/violin'), ...args]
    const inGroup = ['unshare', '--mount', 'sh', '-c', enter, this.#group, ...command]
    return succeeded(await this.#host.run(inGroup, { timeoutMs: commandTimeoutMs })).stdout
  }

  /** Returns the ids of the processes in the group and its subgroups. */
  processes(): number[] {
    return this.#readAll('cgroup.procs').flatMap((list) => list.match(/\d+/g)?.map(Number) ?? [])
  }

  /** Returns how many processes the kernel has killed for lack of memory. */
  kills(): number {
    const counts = this.#readAll('memory.oom_control').map((text) => /^oom_kill (\d+)/m.exec(text)?.[1])
    return counts.reduce((sum, count) => sum + Number(count), 0)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#host.killAll()
    if (!(await removeGroup(this.#group))) throw new Error(`${this.#group} still has processes`)
  }

  #readAll(name: string): string[] {
    return readdirSync(this.#group, { recursive: true, withFileTypes: true })
      .filter((entry) => entry.name === name)
      .map(({ parentPath }) => readFileSync(join(parentPath, name), 'utf8'))
  }
}

/** The hosts of {@link joinAroundServer}, with their addresses in the private network. */
export const addresses = { left: '10.84.9.1', server: '10.84.9.2', right: '10.84.9.3' } as const

/** Creates a private network in which `left` and `right` reach each other only through the server. */
export async function joinAroundServer(lab: Lab, server: SmallServer): Promise<void> {
  const left = lab.host('left')
  const right = lab.host('right')
  for (const host of lab.hosts) host.presetSettings({ hostsFile: join(host.folder, 'hosts') })
  await left.violin('network', 'create', 'home', '--name', 'left', '--subnet', '10.84.9.0/24')
  const token = await lab.invite(2)
  const joining = ['network', 'join', token, '--via', left.address]
  await server.violin(...joining, '--name', 'server', '--ip', addresses.server)
  await right.violin(...joining, '--name', 'right', '--ip', addresses.right)
  succeeded(await left.run(['ip', 'route', 'add', 'blackhole', right.address]))
  succeeded(await right.run(['ip', 'route', 'add', 'blackhole', left.address]))
  await until(
    'a relayed ping',
    () => left.run(['ping', '-c', '1', '-W', '1', addresses.right]),
    ({ status }) => status === 0
  )
}

/** Copies the programs of the Debian package, including Node. Files that other hosts also use would not count in the group. */
function install(folder: string): void {
  const checkout = resolve(import.meta.dirname, '../..')
  for (const name of ['bin', 'scripts', 'dist', 'guest-system', 'package.json'])
    cpSync(join(checkout, name), join(folder, name), { recursive: true })
  for (const [name, source] of moduleFolders(...nativeModules))
    cpSync(source, join(folder, 'node_modules', name), { recursive: true })
  cpSync(process.execPath, join(folder, 'node_modules/.bin/node'))
}

/** Drops the large files from the page cache, whose pages count for the group that reads them first. */
function dropFromCache(folder: string): void {
  const drop = ['dd', 'of={}', 'oflag=nocache', 'conv=notrunc,fdatasync', 'count=0', 'status=none']
  execFileSync('find', [folder, '-type', 'f', '-size', '+100k', '-exec', ...drop, ';'])
}
