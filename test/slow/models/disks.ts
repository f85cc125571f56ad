/** Gives each host of a lab a small file system of its own, which can be filled. */
import { execFileSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, rmdirSync, rmSync, statfsSync, symlinkSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Lab } from '#test-mesh/lab.ts'

/** Leaves room for the checkpoints of a `uml` disk, above the reserve below which machines with `keep:` are stopped. */
const diskMiB = 1_280

export class Disks implements Disposable {
  readonly #folder = mkdtempSync(join(tmpdir(), 'vm-'))
  readonly #mounted: string[] = []

  /** Replaces the empty folders of a lab's hosts by links to their disks. Dispose of the lab first. */
  attach(lab: Lab): void {
    for (const { name, folder } of lab.hosts) {
      const disk = this.path(name)
      mkdirSync(disk)
      execFileSync('mount', ['-t', 'tmpfs', '-o', `size=${diskMiB}m,mode=755`, 'tmpfs', disk])
      this.#mounted.push(disk)
      // The lab finds the jails of a host by these two names in their mounts.
      const target = join(disk, lab.plan.name, name)
      mkdirSync(target, { recursive: true })
      rmdirSync(folder)
      symlinkSync(target, folder)
    }
  }

  path(host: string): string {
    return join(this.#folder, host)
  }

  /** Fills the disk of a host; returns a function that frees it. */
  fill(host: string): () => void {
    const ballast = join(this.path(host), 'ballast')
    const { bavail, bsize } = statfsSync(this.path(host))
    // The daemon may write meanwhile. So the reservation may fail, and a program that writes until it fails fills the rest.
    const script = 'fallocate -l "$1" "$0"; cat /dev/zero >> "$0"; true'
    execFileSync('sh', ['-c', script, ballast, String(bavail * bsize - 2 ** 20)], { stdio: 'ignore' })
    return () => rmSync(ballast)
  }

  [Symbol.dispose](): void {
    for (const disk of this.#mounted) execFileSync('umount', ['--lazy', disk])
    rmSync(this.#folder, { recursive: true })
  }
}
