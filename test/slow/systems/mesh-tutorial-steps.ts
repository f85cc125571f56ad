/**
 * Types the tutorials that have several hosts. They need QEMU: User-Mode Linux does not run inside itself, and Debian's lacks
 * CONFIG_NF_TABLES_INET for private networks. `office` is the system with its service, and other hosts are namespaces in it.
 */
import assert from 'node:assert/strict'
import { parse } from 'yaml'
import { quote } from '#core/base/shell.ts'
import type { Machine } from './machine.ts'
import { patience, ping, type Step } from './steps.ts'
import { readTutorial } from './tutorial-steps.ts'

/** Returns the commands of a text, each with the host of its prompt and the output that follows it. */
function commandsIn(text: string): { host: string; command: string; shown: string }[] {
  return Array.from(
    text.matchAll(/^(\w*)\$ (.*)\n((?:[^$`\n]+\n)*)/gm),
    ([, host = '', command = '', shown = '']) => ({ host, command, shown })
  )
}

function blocksOf(page: string, language: string): string[] {
  const blocks = readTutorial(page).matchAll(new RegExp(`^\`\`\`${language}\\n(.*?)^\`\`\``, 'gms'))
  return Array.from(blocks, ([, text = '']) => text)
}

/** Returns a script that runs a command on a host. A namespace has its own folder and hosts file. */
function on(host: string, command: string): string {
  if (host === 'office') return `cd /root; ${command}`
  // A mount on /etc/hosts alone would vanish when `office` replaces that file.
  const script = quote(`mount --bind /srv/${host}.etc /etc; ${command}`)
  return `cd /root; VIOLIN_DIR=/srv/${host} nsenter --net=/run/netns/${host} unshare --mount sh -ec ${script}`
}

/** Connects new hosts to `office` by a bridge. On disposal, all of them leave their mesh. */
async function addHosts(machine: Machine, hosts: readonly string[]): Promise<AsyncDisposable> {
  await machine.run('ip link add wan up type bridge; ip address add 203.0.113.5/24 dev wan')
  for (const [index, host] of hosts.entries())
    await machine.run(`ip netns add ${host}; cp -a /etc /srv/${host}.etc
install -D -m 600 /usr/share/violin/settings.json /srv/${host}/settings.json
ip link add ${host} up master wan type veth peer name eth0 netns ${host}
ip -n ${host} link set lo up; ip -n ${host} link set eth0 up
ip -n ${host} address add 203.0.113.${10 + index}/24 dev eth0`)
  return {
    async [Symbol.asyncDispose]() {
      for (const host of [...hosts, 'office']) await machine.attempt(on(host, 'violin leave --yes'))
      await machine.run(`for host in ${hosts.join(' ')}; do ip link delete $host; ip netns delete $host; done
ip link delete wan; systemctl stop violin`)
    }
  }
}

const twoSites: Step = {
  title: 'docs/tutorials/two-sites.md',
  async run(machine) {
    await using _hosts = await addHosts(machine, ['home'])
    let output = ''
    for (const { host, command } of commandsIn(readTutorial('two-sites.md'))) {
      const typed = command
        .replace('TOKEN', () => /violin1-\S+/.exec(output)?.[0] ?? assert.fail(output))
        .replace(/^ping/, 'ping -c 1 -w 30')
      output = await machine.run(on(host, typed))
    }
    assert.match(output, /bytes from office/)
    await machine.run(`violin up ${patience} - <<'END'\n${blocksOf('two-sites.md', 'yaml').join('')}END`)
    await ping(machine, 'web/client', 'server')
  }
}

const unattendedJoins: Step = {
  title: 'docs/tutorials/unattended-joins.md',
  async run(machine) {
    const page = 'unattended-joins.md'
    const [create = [], look = [], remove = []] = blocksOf(page, 'console').map((block) =>
      commandsIn(block).map(({ command }) => command)
    )
    const [userData, workflow] = blocksOf(page, 'yaml').map((text) => parse(text) as unknown) as [
      { runcmd: string[] },
      { jobs: { test: { steps: { run: string }[] } } }
    ]
    const type = async (host: string, commands: readonly string[]): Promise<void> => {
      // All hosts share the installed package.
      for (const command of commands)
        if (!command.includes('violin.deb')) await machine.run(on(host, command))
    }
    await using _hosts = await addHosts(machine, ['first', 'second', 'runner'])
    await type('office', [...create, 'cp servers.invite invite'])
    for (const server of ['first', 'second']) await type(server, userData.runcmd)
    await type('office', look)
    const job = workflow.jobs.test.steps.map(({ run }) =>
      run.replace('$INVITE', '$(cat runners.invite)').replace('sudo', 'sudo --preserve-env=VIOLIN_DIR')
    )
    await type('runner', job)
    await type('office', remove)
    await waitForOutput(
      machine,
      'violin network show home',
      (text) => /worker/.test(text) && !/worker-2|runner/.test(text)
    )
  }
}

/** Repeats a command whose output follows a change with a delay. */
async function waitForOutput(
  machine: Machine,
  script: string,
  isRight: (output: string) => boolean
): Promise<void> {
  for (let tries = 1; ; tries++) {
    const output = await machine.run(script)
    if (isRight(output)) return
    assert.ok(tries < 20, `\`${script}\` prints: ${output}`)
  }
}

const failover: Step = {
  title: 'docs/tutorials/failover.md',
  async run(machine) {
    const words = (text: string): string => text.replace('…', '').replaceAll(/\s+/g, ' ').trim()
    const [first, ...commands] = commandsIn(readTutorial('failover.md'))
    assert.equal(first?.command, 'npm run demo -- --keep')
    await using stack = new AsyncDisposableStack()
    stack.defer(async () => {
      await machine.attempt('violin lab down --all')
    })
    // The page says so for an installed package.
    const exports = (await machine.run('violin demo --keep')).match(/^ +export .*\n/gm) ?? []
    for (const { command, shown } of commands) {
      const script = exports.join('') + command.replace('$!', '$(cat ~/ui.pid)')
      const isAsShown = (output: string): boolean => words(output).includes(words(shown))
      if (command.endsWith('&')) {
        await machine.run(`{ ${script} } >~/ui; echo $! >~/ui.pid`)
        await waitForOutput(machine, 'sleep 5; cat ~/ui', isAsShown)
      } else if (/^violin (hosts|show)/.test(command)) await waitForOutput(machine, script, isAsShown)
      else assert.ok(isAsShown(await machine.run(script)), `\`${command}\` does not print ${shown}`)
    }
  }
}

export const meshTutorialSteps: readonly Step[] = [twoSites, unattendedJoins, failover]
