/** In a container, the folder of a host is on an overlay, which cannot hold the kept root of a `netns` machine. */
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { test } from 'node:test'
import { Lab } from '#test-mesh/lab.ts'
import { writeFiles } from '../../daemon/up.ts'
import { nearMs, succeeded } from '../../support/world.ts'

test('a service without volumes runs where its root cannot be kept', async () => {
  await using lab = await Lab.create([{ name: 'home', delayMs: nearMs }])
  const home = lab.host('home')
  const project = writeFiles(join(lab.plan.folder, 'app'), {
    'compose.yaml': 'services: { a: { command: sleep 9999, x-violin: { image: tiny, driver: netns } } }'
  })
  const script = `folder=${home.folder}
    mkdir -p -m 700 $folder $folder.lower $folder.upper $folder.work
    mount -t overlay -o lowerdir=$folder.lower,upperdir=$folder.upper,workdir=$folder.work overlay $folder
    # Outside of this namespace, the lab cannot find the slice.
    trap '"$@" leave --yes >&2' EXIT
    "$@" up ${project} >&2
    "$@" exec app/a -- echo runs`
  const { stdout } = succeeded(
    await home.run(['unshare', '--mount', 'sh', '-ec', script, 'sh', ...home.violinArgv()])
  )
  assert.equal(stdout, 'runs\n')
})
