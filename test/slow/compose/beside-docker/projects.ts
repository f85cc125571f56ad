/** Small projects, each with what it observes under Docker. */
import assert from 'node:assert/strict'
import { chmodSync, readFileSync, writeFileSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Player } from './engines.ts'
import { basename } from 'node:path'

export interface Project {
  /** By default, each sleeps in the image of busybox, and mounts one volume at /log. */
  readonly services: Readonly<Record<string, object>>
  readonly files?: Readonly<Record<string, string>>
  readonly more?: object
  /** The guide names a difference of virtual machines. */
  readonly needsNamespaces?: true
  readonly play: (player: Player, folder: string) => Promise<void>
}

const idle = 'exec sleep 999'
const sh = (script: string) => ({ command: ['sh', '-c', script] })
const logging = (word: string) => sh(`echo ${word} >>/log/all; ${idle}`)
const check = (test: string, words = {}) => ({
  healthcheck: { test, interval: '500ms', retries: 2, ...words }
})
const after = (service: string, condition: string) => ({
  depends_on: { [service]: { condition: `service_${condition}` } }
})
const afterJob = after('job', 'completed_successfully')
const onSignal = (signal: string, script: string) =>
  sh(`trap '${script}; exit' ${signal}; touch /tmp/armed; while :; do sleep 0.1; done`)
const untilArmed = (p: Player, service: string) => p.sees(service, 'ls /tmp/armed', '/tmp/armed')

/** Expects the same output of a script in the program and in `exec`. */
function observing(words: object, script: string, expected: string): Project {
  return {
    services: { a: { ...sh(`(${script.replaceAll('$', '$$$$')}) >/log/seen 2>&1; ${idle}`), ...words } },
    async play(p) {
      await p.up()
      await p.sees('a', 'cat /log/seen', expected)
      await p.sees('a', script, expected)
    }
  }
}

const lives: Record<string, Project> = {
  'a dependant waits for health': {
    services: {
      db: {
        ...sh(`sleep 2; echo db >>/log/all; touch /tmp/up; ${idle}`),
        ...check('test -e /tmp/up', { retries: 60 })
      },
      app: { ...logging('app'), ...after('db', 'healthy') }
    },
    async play(p) {
      await p.up()
      await p.sees('app', 'cat /log/all', 'db app')
    }
  },
  'a dependant of the start does not wait for health': {
    services: {
      db: check('test -e /log/all', { retries: 100 }),
      app: { ...logging('app'), depends_on: ['db'] }
    },
    async play(p) {
      await p.up()
      await p.reaches('db', 'healthy')
    }
  },
  'an unhealthy dependency fails `up`': {
    services: { db: check('false'), app: after('db', 'healthy') },
    async play(p) {
      await p.upFails()
      await p.reaches('db', 'unhealthy')
      await p.reaches('app', 'none')
    }
  },
  'a dependency that is not required is awaited, and may fail': {
    services: {
      job: sh('sleep 2; echo job >>/log/all; exit 1'),
      db: check('false'),
      app: {
        ...logging('app'),
        depends_on: {
          job: { condition: 'service_completed_successfully', required: false },
          db: { condition: 'service_healthy', required: false }
        }
      }
    },
    async play(p) {
      await p.up()
      await p.sees('app', 'cat /log/all', 'job app')
    }
  },
  'a job that has used up its restarts fails `up`': {
    services: {
      job: { ...sh('echo try >>/log/all; exit 1'), restart: 'on-failure:2' },
      app: afterJob,
      other: {}
    },
    async play(p) {
      await p.upFails()
      await p.reaches('job', 'exited 1')
      await p.sees('other', 'cat /log/all', 'try try try')
    }
  },
  'a dependency without a check fails `up`': {
    services: { db: {}, app: after('db', 'healthy') },
    play: (p) => p.upFails()
  },
  'failures in the start period do not count': {
    services: {
      db: {
        ...sh(`echo db >>/log/all; sleep 4; touch /tmp/up; ${idle}`),
        ...check('test -e /tmp/up', { start_period: '1m' })
      },
      app: after('db', 'healthy')
    },
    async play(p) {
      await p.up()
      await p.sees('app', 'cat /log/all', 'db')
    }
  },
  'a check goes on, and restarts nothing': {
    services: { a: { ...logging('start'), ...check('test ! -e /tmp/ill'), restart: 'always' } },
    async play(p) {
      await p.up()
      await p.run('a', 'touch /tmp/ill')
      await p.reaches('a', 'unhealthy')
      await p.run('a', 'rm /tmp/ill')
      await p.reaches('a', 'healthy')
      await p.sees('a', 'cat /log/all', 'start')
    }
  },
  'a check that hangs fails': {
    services: { db: check('sleep 99', { timeout: '500ms' }), app: after('db', 'healthy') },
    play: (p) => p.upFails()
  },
  'a check runs as the user, in the working folder': {
    services: { a: { user: 'web', working_dir: '/tmp', ...check('echo $$(id -u) $$PWD >/log/check') } },
    async play(p) {
      await p.up()
      await p.sees('a', 'cat /log/check', '1000 /tmp')
    }
  },
  'the check of an image is awaited': {
    services: {
      db: { image: 'violin-checked:test', ...sh(`sleep 1; echo db >>/log/all; touch /tmp/up; ${idle}`) },
      app: { ...logging('app'), ...after('db', 'healthy') }
    },
    async play(p) {
      await p.up()
      await p.sees('app', 'cat /log/all', 'db app')
    }
  },
  'the check of an image gets other timings, and can be disabled': {
    services: {
      db: { image: 'violin-checked:test', healthcheck: { retries: 1 } },
      off: { image: 'violin-checked:test', healthcheck: { disable: true } },
      app: after('db', 'healthy')
    },
    async play(p) {
      await p.upFails()
      await p.reaches('off', 'running')
    }
  },
  'a job runs once for each `up`, before its dependant': {
    services: { job: sh('sleep 1; echo job >>/log/all'), app: { ...logging('app'), ...afterJob } },
    async play(p) {
      await p.up()
      await p.sees('app', 'cat /log/all', 'job app')
      await p.up()
      await p.sees('app', 'cat /log/all', 'job app job')
      await p.reaches('job', 'exited 0')
    }
  },
  'a failed job fails `up`, and does not repeat itself': {
    services: { job: sh('echo job >>/log/all; exit 3'), app: afterJob, other: {} },
    async play(p) {
      await p.upFails()
      await sleep(4_000)
      await p.sees('other', 'cat /log/all', 'job')
      await p.reaches('job', 'exited 3')
      await p.reaches('app', 'none')
    }
  },
  '`up` starts an ended service with its root, and leaves the others': {
    services: {
      a: sh('echo run >>/runs; until rm /tmp/end; do sleep 0.2; done 2>/dev/null; exit 4'),
      b: logging('b')
    },
    async play(p) {
      await p.up()
      await p.run('a', 'touch /tmp/end')
      await p.reaches('a', 'exited 4')
      await p.up()
      await p.sees('a', 'cat /runs /log/all', 'run run b')
    }
  },
  'a restart runs an ended job again': {
    services: { job: sh('echo job >>/log/all'), other: {} },
    async play(p) {
      await p.up()
      await p.reaches('job', 'exited 0')
      await p.restart('job')
      await p.sees('other', 'cat /log/all', 'job job')
    }
  },
  'a program restarts after a failure until it succeeds': {
    services: {
      job: { ...sh('echo try >>/log/all; [ $$(wc -l </log/all) = 2 ]'), restart: 'on-failure' },
      other: {}
    },
    async play(p) {
      await p.up()
      await p.reaches('job', 'exited 0')
      await p.sees('other', 'cat /log/all', 'try try')
    }
  },
  'the children of a program end with it': {
    services: { job: sh('setsid sh -c "sleep 2; echo child >>/log/all" & echo job >>/log/all'), other: {} },
    async play(p) {
      await p.up()
      await sleep(3_000)
      await p.sees('other', 'cat /log/all', 'job')
    }
  },
  '`down` stops dependants first': {
    services: {
      db: { ...onSignal('TERM', 'echo db >>/log/all'), stop_signal: 'SIGTERM' },
      app: { ...onSignal('TERM', 'sleep 2; echo app >>/log/all'), stop_signal: 'SIGTERM', depends_on: ['db'] }
    },
    async play(p) {
      await p.up()
      await untilArmed(p, 'app')
      await p.down()
      await p.up()
      await p.sees('db', 'cat /log/all', 'app db')
    }
  },
  'a service gets its signal, and its grace period': {
    services: {
      slow: {
        ...onSignal('USR1', 'sleep 11; echo slow >>/log/all'),
        stop_signal: 'SIGUSR1',
        stop_grace_period: '1m'
      },
      cut: {
        ...onSignal('TERM', 'sleep 5; echo cut >>/log/all'),
        stop_signal: 'SIGTERM',
        stop_grace_period: '1s'
      },
      realtime: {
        ...onSignal('37', 'echo realtime >>/log/all'),
        image: 'violin-realtime:test',
        stop_signal: undefined
      }
    },
    async play(p) {
      await p.up()
      for (const service of ['slow', 'cut', 'realtime']) await untilArmed(p, service)
      await p.down()
      await p.up()
      await p.sees('slow', 'cat /log/all', 'realtime slow')
    }
  }
}

const ids = 'id -u; id -g; id -G; echo $HOME'
const sharedMemory = `stat -f -c '%b %S' /dev/shm; stat -c %a /dev/shm`
const processes: Record<string, Project> = {
  'root has only the variables of Docker': {
    services: { a: { command: ['sleep', '999'], hostname: 'a', environment: { A: '1' } } },
    async play(p) {
      await p.up()
      const list = 'tr "\\0" "\\n" </proc/$(pidof sleep)/environ | sort'
      const path = 'PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin'
      await p.sees('a', list, `A=1 HOME=/root HOSTNAME=a ${path}`)
    }
  },
  'a user has the groups and the home of the image': observing(
    { user: 'web' },
    ids,
    '1000 1001 1001 1002 /home/web'
  ),
  'the first user with a number gives the home': observing({ user: 'twin' }, ids, '1000 50 50 /home/web'),
  'a user with a group has no other': observing({ user: 'web:staff' }, ids, '1000 50 50 /home/web'),
  'a number needs no account': observing({ user: '4321' }, `${ids}; wc -l </etc/passwd`, '4321 0 0 / 3'),
  '`environment:` wins over the account': observing(
    { user: '4321:4321', environment: { HOME: '/tmp', USER: 'admin' } },
    'echo $HOME $USER',
    '/tmp admin'
  ),
  '`group_add:` adds groups': observing({ user: '7:7', group_add: ['staff', '999'] }, 'id -G', '7 50 999'),
  'an empty entry point leaves the user and folder of the image': observing(
    { image: 'violin-web:test', entrypoint: [''] },
    'id -u; pwd',
    '1000 /home/web'
  ),
  'variables can have any name': {
    services: {
      a: {
        image: 'violin-web:test',
        entrypoint: ['sleep', '999'],
        command: [],
        environment: { 'Db:Name': 'x', 'routes[0].id': 'y', '2FA': '' }
      }
    },
    async play(p) {
      await p.up()
      const list = 'tr "\\0" "\\n" </proc/$(pidof sleep)/environ | grep -E "^(2FA|Db|routes|disc)" | sort'
      await p.sees('a', list, '2FA= Db:Name=x discovery.type=one routes[0].id=y')
    }
  },
  '`ulimits:` apply': {
    services: {
      a: {
        ...sh(`(ulimit -Sn; ulimit -Hn; ulimit -Hc) >/log/seen; ${idle}`),
        ulimits: { nofile: { soft: 100, hard: 200 }, core: 0 }
      }
    },
    async play(p) {
      await p.up()
      await p.sees('a', 'cat /log/seen', '100 200 0')
    }
  },
  '`sysctls:` apply': observing(
    { sysctls: ['net.core.somaxconn=77'] },
    'cat /proc/sys/net/core/somaxconn',
    '77'
  ),
  '`extra_hosts:` are in /etc/hosts': observing(
    { extra_hosts: { db: ['10.1.1.1', '10.1.1.2'], six: '[fd00::1]' } },
    'grep -wE "db|six" /etc/hosts | sort',
    '10.1.1.1 db 10.1.1.2 db fd00::1 six'
  ),
  '`cap_drop:` leaves only the added capabilities': observing(
    { cap_drop: ['ALL'], cap_add: ['CAP_CHOWN', 'kill'] },
    'grep CapEff /proc/self/status',
    'CapEff: 0000000000000021'
  ),
  "`cap_drop:` begins with Docker's capabilities": observing(
    { cap_drop: ['NET_RAW'] },
    'grep CapBnd /proc/self/status',
    'CapBnd: 00000000a80405fb'
  ),
  '`exec --user` names another user': {
    services: { a: { user: 'web' } },
    async play(p) {
      await p.up()
      await p.run('a', 'echo $(id -u) $HOME >/log/all', '--user', 'root')
      await p.run('a', 'echo $(id -u):$(id -g) >/log/other', '-u', '5:6')
      await p.sees('a', 'cat /log/all /log/other', '0 /root 5:6')
    }
  },
  'PATH keeps the duplicates of the image': observing(
    { image: 'violin-web:test', entrypoint: [''] },
    'echo $PATH',
    '/bin:/usr/sbin:/usr/bin:/sbin:/bin'
  ),
  'tini adopts orphans without a variable': {
    services: { a: { entrypoint: ['/opt/tini'], command: [], volumes: ['log:/log', './tini:/opt/tini:ro'] } },
    files: {
      tini: `#!/bin/sh
(sleep 999 & echo $! >/tmp/orphan)
[ $(cut -d ' ' -f 4 /proc/$(cat /tmp/orphan)/stat) = $$ ] && echo adopts \${TINI_SUBREAPER-unset} >/log/all
${idle}`
    },
    async play(p, folder) {
      chmodSync(`${folder}/tini`, 0o755)
      await p.up()
      await p.sees('a', 'cat /log/all', 'adopts unset')
    }
  },
  '/dev/shm has 64 MiB': observing({}, sharedMemory, '16384 4096 1777'),
  '`shm_size:` sets the size of /dev/shm': observing({ shm_size: '1.5gb' }, sharedMemory, '393216 4096 1777'),
  'a tmpfs replaces /dev/shm': observing({ tmpfs: '/dev/shm:size=8m' }, sharedMemory, '2048 4096 1777'),
  '`host-gateway` gives a name an address': observing(
    { extra_hosts: ['host.docker.internal:host-gateway'] },
    'grep docker.internal /etc/hosts',
    '172.17.0.1 host.docker.internal'
  ),
  'a single file keeps its mode': {
    services: { a: { volumes: ['./conf:/etc/conf:ro', './tool:/tool:ro'], secrets: ['key'] } },
    files: { conf: 'conf', tool: 'tool', key: 'key' },
    more: { secrets: { key: { file: 'key' } } },
    async play(p, folder) {
      for (const [name, mode] of Object.entries({ conf: 0o664, tool: 0o775, key: 0o444 }))
        chmodSync(`${folder}/${name}`, mode)
      await p.up()
      await p.sees('a', 'stat -c %a /etc/conf /tool /run/secrets/key', '664 775 444')
    }
  },
  'a file covers a link of the image that leads nowhere': {
    services: { a: { volumes: ['./zone:/etc/zone:ro'] } },
    files: { zone: 'UTC' },
    async play(p) {
      await p.up()
      await p.sees('a', 'cat /etc/zone', 'UTC')
    }
  },
  'a restart shows the edit of a read-only file': {
    services: { a: { volumes: ['./conf:/etc/conf:ro'] } },
    files: { conf: 'first' },
    needsNamespaces: true,
    async play(p, folder) {
      await p.up()
      writeFileSync(`${folder}/conf`, 'second')
      await p.restart('a')
      await p.sees('a', 'cat /etc/conf', 'second')
    }
  },
  '`tty:` sets TERM, but not for a command without a terminal': {
    services: { a: { tty: true, ...sh(`echo $$TERM >/log/all; ${idle}`) }, b: {} },
    async play(p) {
      await p.up()
      await p.sees('a', 'cat /log/all', 'xterm')
      await p.once(['a', 'sh', '-c', 'echo ${TERM-unset}'], '0 unset')
      await p.sees('a', 'echo ${TERM-unset}', 'unset')
    }
  },
  '`tty:` and `hostname:` leave the variables of the image': observing(
    { image: 'violin-terminal:test', tty: true, hostname: 'own' },
    'echo $TERM $HOSTNAME',
    'vt100 0.0.0.0'
  ),
  'a missing program fails': {
    services: { job: { command: ['absent'] }, app: afterJob },
    play: (p) => p.upFails()
  }
}

const yaml = JSON.stringify
const plain = { image: 'violin-plain:test', ...sh(idle), stop_signal: 'SIGKILL' }
const wholes: Record<string, Project> = {
  'an override file is merged': {
    services: { a: { environment: ['A=1', 'B=1', 'C=1'], tmpfs: '/one', user: 'web' } },
    files: {
      'compose.override.yaml':
        'services:\n  a:\n    environment: { B: "2", C: !reset null }\n    tmpfs: !override [/two]\n    user: !reset null\n'
    },
    async play(p) {
      await p.up()
      await p.sees('a', 'echo $A $B $C; id -u; grep -oE "/(one|two) " /proc/mounts', '1 2 1 0 /two')
    }
  },
  'several files replace the override file': {
    services: { a: { environment: { A: '1' } } },
    files: {
      'compose.override.yaml': yaml({ services: { a: { environment: { A: 'override' } } } }),
      'ci/more.yaml': yaml({ services: { a: { env_file: 'b.env' } } }),
      'b.env': 'B=top'
    },
    async play(p, folder) {
      await p.up('-f', `${folder}/compose.yaml`, '-f', `${folder}/ci/more.yaml`)
      await p.sees('a', 'echo $A $B', '1 top')
    }
  },
  'an included project has its own folder and variables': {
    services: { a: { depends_on: ['b'] } },
    more: { include: ['sub/compose.yaml'] },
    files: {
      '.env': 'W=top',
      'sub/.env': 'V=sub\nW=sub',
      'sub/b.env': 'F=sub',
      'sub/compose.yaml': yaml({
        services: { b: { ...plain, env_file: 'b.env', environment: ['V', 'W=$W'] } }
      })
    },
    async play(p) {
      await p.up()
      await p.sees('b', 'echo $V $W $F', 'sub top sub')
    }
  },
  'a service extends those of other files': {
    services: { a: { extends: { file: 'lib/base.yaml', service: 'middle' }, environment: { C: 'own' } } },
    files: {
      'lib/base.env': 'A=file',
      'lib/base.yaml': yaml({
        services: {
          base: { env_file: 'base.env', environment: ['B=base', 'C=base'] },
          middle: { extends: 'base', user: 'web' }
        }
      })
    },
    async play(p) {
      await p.up()
      await p.sees('a', 'echo $A $B $C; id -un', 'file base own web')
    }
  },
  'a profile turns services on': {
    services: { a: {}, debug: { profiles: ['debug'] }, tools: { profiles: ['tools'] } },
    async play(p) {
      await p.up('--profile', 'debug')
      await p.reaches('debug', 'running')
      await p.reaches('tools', 'none')
      await p.run('debug', 'touch /tmp/stays')
      await p.up()
      await p.sees('debug', 'ls /tmp', 'stays')
    }
  },
  'files of variables replace .env, and name each other': {
    services: {
      a: { environment: { A: '${A-none}', B: '$B', BARE: null }, env_file: ['one.env', 'two.env'] }
    },
    files: {
      '.env': 'A=dot',
      'x.env': 'X=x',
      'y.env': 'B=${X}y',
      'one.env': 'H=db\nBARE=1',
      'two.env': 'URL=pg://${H}'
    },
    async play(p, folder) {
      await p.up('--env-file', `${folder}/x.env`, '--env-file', `${folder}/y.env`)
      await p.sees('a', 'echo $A $B $URL ${BARE-unset}', 'none xy pg://db unset')
    }
  },
  'a command line has the escapes of Compose': {
    services: { a: { command: String.raw`sh -c "echo a\nprintf 'b\tc' >/log/all; exec sleep 999"` } },
    async play(p) {
      await p.up()
      await p.sees('a', 'cat /log/all', 'b c')
    }
  }
}

const lookUp = (name: string) =>
  `nslookup -type=a ${name} 127.0.0.11 2>&1 | sed -n 's/^Address: *\\([0-9.]*\\)$/\\1/p' | sort`
const at = (ipv4_address: string, ...aliases: string[]) => ({ ipv4_address, aliases })
const subnet = (number: number) => ({ ipam: { config: [{ subnet: `10.231.${number}.0/24` }] } })
const names: Record<string, Project> = {
  'DNS knows aliases and replicas, also in a read-only root': {
    services: {
      a: { read_only: true },
      web: { deploy: { replicas: 3 }, networks: { default: { aliases: ['www'] } } }
    },
    async play(p, folder) {
      await p.up()
      await p.sees('a', `${lookUp(`${basename(folder)}-web-2`)} | wc -l`, '1')
      await p.sees('a', 'grep ^nameserver /etc/resolv.conf', 'nameserver 127.0.0.11')
      await p.sees('a', `${lookUp('web')} | uniq | wc -l; ${lookUp('WWW')} | uniq | wc -l`, '3 3')
    }
  },
  'a name has the address of the shared network, and none without one': {
    services: {
      a: { networks: ['front'] },
      b: { networks: ['back'] },
      both: { networks: { front: at('10.231.1.50', 'db'), back: at('10.231.2.50') } },
      store: { networks: { back: at('10.231.2.60', 'db') } }
    },
    more: { networks: { front: subnet(1), back: { ...subnet(2), internal: true } } },
    async play(p) {
      await p.up()
      await p.sees('a', `${lookUp('both')}; ${lookUp('db')}`, '10.231.1.50 10.231.1.50')
      await p.sees('b', `${lookUp('both')}; ${lookUp('db')}; ${lookUp('a')}`, '10.231.2.50 10.231.2.60')
    }
  },
  'a service can have port 53, and be the `dns:` of another': {
    services: {
      a: { dns: '10.231.3.53', dns_search: 'lab.test' },
      ns: {
        ...sh('while :; do nc -l -p 53 -e sh -c "cat >>/log/all"; done'),
        networks: { default: at('10.231.3.53') }
      }
    },
    more: { networks: { default: subnet(3) } },
    needsNamespaces: true,
    async play(p) {
      // A question for the address of `far` over TCP.
      const query = String.raw`\0\25\0\1\1\0\0\1\0\0\0\0\0\0\3far\0\0\1\0\1`
      await p.up()
      await p.sees('a', 'grep ^search /etc/resolv.conf', 'search lab.test')
      await p.sees(
        'a',
        `(printf '${query}'; sleep 1) | timeout 2 nc 127.0.0.11 53 >/dev/null; grep -q far /log/all && echo asked`,
        'asked'
      )
      await p.sees('ns', lookUp('ns'), '10.231.3.53')
    }
  }
}

const versioned = { environment: { V: '$V' } }
const loop: Record<string, Project> = {
  'a chosen service starts with its dependencies, and with its profile': {
    services: {
      a: { depends_on: ['db'], profiles: ['tools'] },
      db: { profiles: ['tools'] },
      other: { profiles: ['tools'], privileged: true }
    },
    async play(p) {
      await p.upOnly('a')
      await p.reaches('a', 'running')
      await p.reaches('db', 'running')
      await p.reaches('other', 'none')
    }
  },
  'the change of a chosen service leaves the others as they are': {
    services: { a: { ...versioned, depends_on: ['b'] }, b: versioned, job: sh('echo job >>/log/all') },
    files: { '.env': 'V=1' },
    async play(p, folder) {
      await p.up()
      await p.reaches('job', 'exited 0')
      writeFileSync(`${folder}/.env`, 'V=2')
      await p.upOnly('--no-deps', 'a')
      await p.sees('a', 'echo $V; cat /log/all', '2 job')
      await p.sees('b', 'echo $V', '1')
      await p.upOnly('a')
      await p.sees('b', 'echo $V; cat /log/all', '2 job')
    }
  },
  '--force-recreate gives only the chosen service a new root': {
    services: { a: { depends_on: ['b'] }, b: {} },
    async play(p) {
      await p.up()
      for (const service of ['a', 'b']) await p.run(service, 'touch /tmp/old /log/kept')
      await p.upOnly('--force-recreate', 'a')
      await p.sees('a', 'echo /tmp/* /log/*', '/tmp/* /log/kept')
      await p.sees('b', 'echo /tmp/*', '/tmp/old')
    }
  },
  'a one-off command has the settings of its service, and ends with its machine': {
    services: {
      a: {
        image: 'violin-web:test',
        command: ['own'],
        environment: { A: 'file' },
        ...after('db', 'healthy')
      },
      db: { ...logging('db'), ...check('test -e /log/all', { retries: 60 }) }
    },
    async play(p) {
      await p.once(['a'], '0 entry own')
      await p.once(['a', 'other', '-e', '--debug'], '0 entry other -e --debug')
      await p.reaches('a', 'none')
      await p.once(
        [
          '-e',
          'B=flag',
          '-u',
          'web',
          'db',
          'sh',
          '-c',
          'echo $B; id -un; cat /log/all; touch /tmp/x; exit 3'
        ],
        '3 flag web db'
      )
      await p.sees('db', 'echo /tmp/*; cat /log/all', '/tmp/* db')
    }
  },
  'a one-off command writes the volumes and binds of a project that is down': {
    services: { a: { volumes: ['log:/log', './work:/work'] } },
    files: { 'work/in': 'input' },
    async play(p, folder) {
      await p.once(['a', 'sh', '-c', 'cp /work/in /work/out; cp /work/in /log/all'], '0')
      assert.equal(readFileSync(`${folder}/work/out`, 'utf8'), 'input')
      await p.up()
      await p.sees('a', 'cat /log/all', 'input')
    }
  },
  'one-off commands run at the same time': {
    services: { a: { configs: ['note'], ...afterJob }, job: sh('true') },
    files: { note: 'note' },
    more: { configs: { note: { file: 'note' } } },
    async play(p) {
      await p.up()
      const script =
        'touch /log/$0; until [ -e /log/1 -a -e /log/2 -a -e /log/3 ]; do sleep 0.2; done; cat /note'
      await Promise.all(
        ['1', '2', '3'].map((id) => p.once(['--no-deps', 'a', 'sh', '-c', script, id], '0 note'))
      )
    }
  },
  'a one-off command shares the binds and volumes of running services': {
    services: { a: { volumes: ['log:/log', './work:/work'] }, b: {} },
    files: { 'work/in': 'input' },
    async play(p) {
      await p.up()
      await p.run('a', 'touch /tmp/stays; echo first >/log/all')
      await p.once(['a', 'sh', '-c', 'cat /log/all >/work/again'], '0')
      await p.sees('a', 'cat /work/again; ls /tmp', 'first stays')
    }
  }
}

export const projects: Readonly<Record<string, Project>> = {
  ...lives,
  ...processes,
  ...wholes,
  ...names,
  ...loop
}

export function filesOf({ services, files, more }: Project, name: string): Record<string, string> {
  const all = Object.entries(services).map(([key, words]) => [
    key,
    { ...plain, volumes: ['log:/log'], ...words }
  ])
  return {
    'compose.yaml': yaml({ name, services: Object.fromEntries(all), volumes: { log: {} }, ...more }),
    ...files
  }
}
