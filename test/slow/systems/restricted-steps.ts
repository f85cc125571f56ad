/**
 * An ordinary user runs a clone under an imitation of Ubuntu's restriction of user namespaces. Ubuntu's kernel moves an
 * unconfined process that creates a user namespace into the profile `unprivileged_userns`. Debian's kernel lacks that
 * patch, so here the same profile attaches to the programs that create namespaces.
 */
import assert from 'node:assert/strict'
import { join, resolve } from 'node:path'
import { quote } from '#core/base/shell.ts'
import { execute } from './execute.ts'
import type { Machine, Outcome } from './machine.ts'
import { packagePath } from './packages.ts'
import { patience, type Step } from './steps.ts'
import { temporaryFolder } from './temporary-folder.ts'

export const restrictedPackages: readonly string[] = ['sudo']

/** Debian's other profiles take minutes to load under emulation. */
export const restrictedKernelWords: readonly string[] = ['systemd.mask=apparmor.service']

const checkout = resolve(import.meta.dirname, '../../..')
const clonePaths = ['bin', 'scripts', 'config', 'dist', 'examples', 'guest-system/x64', 'package.json']

/**
 * The first setting is real, and is the default from Ubuntu 25.04. Debian's version of the profile only complains. The
 * second mount of proc keeps it mountable in user namespaces, which need one that nothing covers.
 */
const imitation = `sysctl kernel.apparmor_restrict_unprivileged_unconfined=1
sed -i 's|^profile .*|profile unprivileged_userns /usr/bin/{bwrap,unshare} {|' /etc/apparmor.d/unprivileged_userns
apparmor_parser --replace /etc/apparmor.d/unprivileged_userns
mkdir /run/proc /run/kernel; mount -t proc proc /run/proc
ln -s -t /run/kernel /run/proc/sys/kernel/*
echo 1 >/run/kernel/apparmor_restrict_unprivileged_userns
mount --bind /run/kernel /proc/sys/kernel`

function asUser(machine: Machine, script: string, user = 'alice'): Promise<Outcome> {
  return machine.attempt(`cd /opt/clone; runuser -u ${user} -- bash -e -o pipefail -c ${quote(script)}`)
}

async function succeed(machine: Machine, script: string): Promise<string> {
  const { status, output } = await asUser(machine, script)
  assert.equal(status, 0, `\`${script}\` ended with status ${status}: ${output.trim()}`)
  return output
}

/** Runs the last step of `npm start` before `violin up` at a terminal, and types an answer. */
function answerOffer(answer: string): string {
  return `echo ${answer} | script --quiet --return --command scripts/setup-host /dev/null`
}

/** Copies a built clone without its compilers: under emulation they would take many minutes. */
async function copyClone(machine: Machine): Promise<void> {
  using folder = temporaryFolder()
  const packed = join(folder.path, 'clone.tar')
  await execute('dpkg-deb', ['--extract', packagePath('violin_*_amd64.deb'), folder.path])
  const modules = ['-C', join(folder.path, 'usr/lib/violin'), 'node_modules']
  await execute('tar', ['-cf', packed, ...clonePaths, ...modules], checkout)
  await machine.copyIn(packed)
  // Each read of the shared folder is slow, whatever its size.
  await machine.run('mkdir /opt/clone; tar -b 2048 -xf clone.tar -C /opt/clone; chown -R alice: /opt/clone')
}

const refuse: Step = {
  title: 'nothing is installed without a terminal, or after the answer no',
  async run(machine) {
    await machine.run(`useradd --create-home alice; useradd --create-home bob
echo 'alice ALL=(ALL) NOPASSWD: ALL' >/etc/sudoers.d/alice`)
    await copyClone(machine)
    await machine.run(imitation)
    for (const script of ['scripts/setup-host', answerOffer('n')]) {
      const output = await succeed(machine, script)
      assert.match(output, /not only VIOLIN[^]*run `sudo bin\/allow-userns 1000`/)
    }
    await machine.run('[ ! -e /etc/apparmor.d/violin ]; [ ! -e /etc/violin ]')
  }
}

const followDoctor: Step = {
  title: 'the remedy of `doctor` works, for this user alone; `status` reports a daemon from before',
  async run(machine) {
    await succeed(machine, 'bin/violin init; bin/violin daemon --detach')
    const { output } = await asUser(machine, 'bin/violin doctor')
    await succeed(machine, /✘ slice[^→]*→ (sudo .*)/.exec(output)?.[1] ?? assert.fail(output))
    const namespaces = 'unshare --user --map-root-user --net --mount --pid --fork ip link set lo up'
    const enter = `. scripts/apparmor.sh; exec_with_userns ${namespaces}`
    await succeed(machine, enter)
    const denial = /Operation not permitted|Permission denied/
    assert.match((await asUser(machine, namespaces)).output, denial)
    assert.match((await asUser(machine, enter, 'bob')).output, denial)
    assert.match((await asUser(machine, '/etc/violin/userns/1000 true', 'bob')).output, /Permission denied/)
    assert.match((await asUser(machine, 'bin/violin status')).output, /AppArmor[^→]*→ .*daemon --stop/)
    await machine.run(
      'apparmor_parser --remove /etc/apparmor.d/violin; rm -r /etc/apparmor.d/violin /etc/violin'
    )
  }
}

const accept: Step = {
  title: 'after the answer yes, two virtual machines ping each other',
  async run(machine) {
    await succeed(machine, answerOffer('y'))
    assert.equal(await succeed(machine, 'scripts/setup-host'), '')
    await succeed(machine, `bin/violin up ${patience} examples/hello.yaml`)
    const ping = 'for _ in $(seq 30); do ping -c 1 -W 2 vhost2 && exit; done'
    await succeed(machine, `bin/violin exec hello/vhost1 -- sh -c '${ping}'`)
    assert.equal(await machine.run('ps -o label= -u alice | sort -u'), 'violin (enforce)\n')
    await succeed(machine, `bin/violin down hello ${patience}; bin/violin daemon --stop`)
  }
}

const besideBwrapProfile: Step = {
  title: "with bubblewrap's own profile, as in later releases, `doctor` boots both kinds of machine",
  async run(machine) {
    await machine.run(`umount /proc/sys/kernel; dpkg-deb --extract /root/apparmor-profiles_*.deb /tmp/profiles
cd /etc/apparmor.d; cp /tmp/profiles/usr/share/apparmor/extra-profiles/bwrap-userns-restrict .
apparmor_parser --remove unprivileged_userns; apparmor_parser --replace bwrap-userns-restrict violin`)
    assert.match((await asUser(machine, 'scripts/setup-host', 'bob')).output, /no jail without the profile/)
    assert.equal(await machine.run('/opt/clone/scripts/setup-host'), '')
    const output = await succeed(
      machine,
      'scripts/setup-host; bin/violin settings set netns true; bin/violin doctor --all'
    )
    assert.match(output, /✔ vLAN/)
    assert.equal((await machine.attempt('dmesg | grep \'DENIED.*profile="violin"\'')).output, '')
  }
}

export const restrictedSteps: readonly Step[] = [refuse, followDoctor, accept, besideBwrapProfile]
