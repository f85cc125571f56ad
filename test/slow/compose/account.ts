/** Runs `violin` on a host of the test mesh as root, or as an ordinary user who can build images. */
import { execFileSync } from 'node:child_process'
import { chownSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { LabHost } from '#test-mesh/host.ts'
import { type ComposeImage, composeImage, storageWithPython } from '../../support/compose-images.ts'
import { succeeded } from '../../support/world.ts'

type RunOptions = NonNullable<Parameters<LabHost['run']>[1]>

export const accounts = ['root', 'games'] as const

/** `work` is a folder that everyone can read. `ownMounts` are commands that change the files that `violin` sees. */
export async function accountOn(
  host: LabHost,
  account: string,
  work: string,
  ownMounts: readonly string[] = []
) {
  const [uid = 0, gid = 0] = ['-u', '-g'].map((flag) => Number(execFileSync('id', [flag, account])))
  mkdirSync(host.folder, { recursive: true, mode: 0o700 })
  chownSync(host.folder, uid, gid)
  const env = await storageWithPython(join(work, `${host.name}-storage`), { uid, gid })
  const ranges = join(work, 'ranges')
  writeFileSync(ranges, 'games:3000000:65536\n')
  // Most distributions give each user subordinate ids, and /dev/net/tun the mode 666.
  const mounts = `mount --bind ${ranges} /etc/subuid; mount --bind ${ranges} /etc/subgid
    mount -t tmpfs net /dev/net; mknod -m 666 /dev/net/tun c 10 200`
  const become = `${mounts}; exec setpriv --reuid ${uid} --regid ${gid} --clear-groups -- "$@"`
  const script = [...ownMounts, uid === 0 ? 'exec "$@"' : become].join('\n')
  const prefix = uid === 0 && ownMounts.length === 0 ? [] : ['unshare', '--mount', 'sh', '-ec', script, 'sh']

  const attempt = (args: readonly string[], options: RunOptions = {}) =>
    host.run([...prefix, ...host.violinArgv(...args)], {
      timeoutMs: 300_000,
      ...options,
      env: { ...env, ...options.env }
    })
  const violin = async (args: readonly string[], options: RunOptions = {}) =>
    succeeded(await attempt(args, options))
  return {
    attempt,
    violin,
    sh: async (target: string, script: string) =>
      (await violin(['exec', target, '--', 'sh', '-ec', script])).stdout.trim(),
    importImages: async (...names: readonly ComposeImage[]) => {
      for (const name of names)
        await violin(['image', 'import', '-'], { input: readFileSync(await composeImage(name)) })
    }
  }
}
