/**
 * Fetches wireguard-go and nebula of Debian unstable, unless the cache has them. Run by `scripts/setup bench`. Those of Debian's
 * releases are years older, so a comparison with them would flatter this project.
 *   scripts/run tools/bench-peers.ts --update    Debian's present versions
 */
import { spawnSync } from 'node:child_process'
import { mkdirSync, renameSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { ViolinError } from '#core/base/errors.ts'
import { hasPeer, peerNames, peersFolder } from './bench-peers/cache.ts'
import { debian, type Suite, withChosenMirror } from '#images/debian/archive/suites.ts'
import { fetchPackages } from './guest-system/fetch-packages.ts'
import { replace } from './guest-system/install.ts'

/** The archive key of the stable release also signs unstable. */
const unstable: Suite = { ...debian, codename: 'sid' }

async function fetchPeers(work: string): Promise<string> {
  const peers = join(work, 'peers')
  mkdirSync(peers)
  for (const { name, version, folder } of await fetchPackages(
    withChosenMirror(unstable),
    'amd64',
    peerNames,
    work
  )) {
    const { status, stderr, error } = spawnSync(join(folder, 'usr/bin', name), ['--version'], {
      encoding: 'utf8'
    })
    if (status !== 0)
      throw new ViolinError(
        'refused',
        `${name} ${version} does not run here: ${error?.message ?? stderr.split('\n')[0]}`,
        'use a newer Debian'
      )
    renameSync(folder, join(peers, name))
    writeFileSync(join(peers, `${name}.version`), version)
  }
  return peers
}

try {
  if (process.argv[2] === '--update' || !peerNames.every(hasPeer)) {
    process.stderr.write(
      `setup: fetching ${peerNames.join(' and ')} of Debian unstable (what benchmarks compare to)\n`
    )
    await replace(peersFolder, fetchPeers)
  }
} catch (error: unknown) {
  if (!(error instanceof ViolinError)) throw error
  process.stderr.write(`setup: no programs to compare with: ${error.message}; ${error.remedy}\n`)
  process.exitCode = 1
}
