/** Rules in the sources of containerlab and Kathará that small labs rarely meet. */
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { type Folder, type ForeignNode, Notes } from '#importer/foreign.ts'
import { readContainerlab } from '#importer/formats/containerlab/containerlab.ts'
import { readKathara } from '#importer/formats/kathara.ts'
import { writeTopology } from '#importer/output/write.ts'
import { folderOf } from './samples.ts'

/** Returns the first node of a lab and all notes. */
function containerlab(topology: object, folder: Folder = folderOf({}), mgmt: object = {}) {
  const notes = new Notes()
  const lab = readContainerlab(JSON.stringify({ name: 'l', mgmt, topology }), 'l.clab.yml', folder, notes)
  return {
    node: lab.nodes[0] as ForeignNode,
    notes: notes.all.map(({ text }) => text).join('\n')
  }
}

function kathara(folder: Folder) {
  const lab = readKathara(folder, 'lab', new Notes())
  return { node: lab.nodes[0] as ForeignNode }
}

const execOf = ({ commands }: ForeignNode): string =>
  commands.flatMap(({ role, text }) => (role === 'exec' ? [text] : [])).join(' ')
const filesOf = ({ files }: ForeignNode): string[] =>
  files.map(({ path, data }) => `${path}=${Buffer.from(data).toString()}`)

describe('a node of containerlab', () => {
  it('runs equal commands once', () => {
    const { node } = containerlab({
      defaults: { exec: ['a'] },
      nodes: { n: { exec: ['b', 'a', 'b'] } }
    })
    assert.equal(execOf(node), 'a b')
  })

  it('does not run a command with an open quote, and lists it', () => {
    for (const open of [`sh -c 'rm -r /a`, 'echo "a', 'echo a\\']) {
      const { node, notes } = containerlab({ nodes: { n: { exec: [open, 'b'] } } })
      assert.equal(execOf(node), 'b')
      assert.match(notes, /open quote .* does not run/)
      assert.match(
        containerlab({ nodes: { n: { image: 'a', cmd: open } } }).notes,
        /open quote .* is ignored/
      )
    }
    assert.equal(containerlab({ nodes: { n: { exec: [`echo "it's" \\' # it's`] } } }).notes, '')
  })

  it('runs its stages in their order, and not that of its exit', () => {
    const stages = {
      exit: { exec: [{ command: 'x' }] },
      configure: { exec: [{ command: 'd', phase: 'on-exit' }, { command: 'c' }] },
      'create-links': { exec: [{ command: 'a' }] }
    }
    const defaults = { stages: { configure: { exec: [{ command: 'b' }] } } }
    const { node, notes } = containerlab({ defaults, nodes: { n: { stages, exec: ['e'] } } })
    assert.equal(execOf(node), 'a b c d e')
    assert.match(notes, /stage `exit` is not imported/)
  })

  it('replaces inherited ports, inherits in place of an empty text, and has the group of its kind', () => {
    const { node } = containerlab({
      kinds: { linux: { group: 'g', ports: ['80:80'] } },
      groups: { g: { image: 'alpine' } },
      nodes: { n: { kind: 'linux', image: '', ports: ['81:80'] } }
    })
    assert.deepEqual([node.image?.reference, node.ports?.map(({ text }) => text)], ['alpine', ['81:80']])
  })

  it('has its binds as mounts', () => {
    const folder = folderOf({ 'all/a': '1', 'own/b': '2', 'own/c': '3', c: '4' })
    const topology = {
      defaults: { binds: ['all:/x', 'c:/x/c'] },
      nodes: { n: { binds: ['own:/x', 'own/../c:/y'] } }
    }
    const { node } = containerlab(topology, folder)
    assert.deepEqual(filesOf(node), ['/x/b=2', '/x/c=4', '/y=4'])
  })

  it('has the variables of containerlab that it mentions', () => {
    const n = {
      labels: { 'my.role': 'leaf' },
      exec: ['printenv CLAB_INTFS CLAB_LABEL_MY_ROLE'],
      binds: ['s:/s']
    }
    const { node, notes } = containerlab(
      { nodes: { n, m: {} }, links: [{ endpoints: ['n:eth1', 'm:eth1'] }] },
      folderOf({ s: 'echo $CLAB_LABEL_CLAB_NODE_NAME $CLAB_LABEL_CLAB_OWNER' })
    )
    assert.deepEqual(node.env, {
      CLAB_INTFS: '1',
      CLAB_LABEL_MY_ROLE: 'leaf',
      CLAB_LABEL_CLAB_NODE_NAME: 'n'
    })
    assert.equal(notes, 'n lacks the variable CLAB_LABEL_CLAB_OWNER')
  })

  it('has its kind in any case', () => {
    const { node, notes } = containerlab({ nodes: { n: { kind: 'Linux', image: 'alpine' } } })
    assert.deepEqual([node.image?.reference, notes], ['alpine', ''])
  })

  it('is refused with the name of a missing key', () => {
    assert.throws(() => containerlab({}), /`topology.nodes`/)
  })

  it('has a note if its program does not run without its image, unless that only waits', () => {
    const notes = new Notes()
    const nodes = {
      a: { cmd: 'nginx' },
      b: { cmd: 'sleep infinity' },
      c: { entrypoint: '/start.sh' },
      d: { cmd: '/bin/bash' },
      e: { cmd: '/usr/local/bin/iperf3 -s' },
      f: { cmd: 'sh /of-the-image.sh' },
      g: { cmd: '/app', binds: ['app:/app'] },
      h: { cmd: 'sh -c /usr/lib/frr/docker-start', binds: ['conf:/etc/frr/frr.conf'] },
      i: { entrypoint: 'sh -ec', cmd: 'date' },
      j: { cmd: 'setup.sh', binds: ['script:/usr/local/bin/setup.sh'] },
      k: { cmd: 'brctl addbr br0' }
    }
    const text = JSON.stringify({ name: 'l', topology: { defaults: { image: 'x:1' }, nodes } })
    const folder = folderOf({ app: '#!/usr/bin/env python3\n', conf: 'router ospf\n', script: '#!/bin/sh\n' })
    writeTopology(readContainerlab(text, 'l.clab.yml', folder, notes), notes, {
      filesFolder: 'f',
      missingImages: new Map([['x:1', '']])
    })
    assert.deepEqual(
      notes.all.flatMap((note) => /start command of (\w)/.exec(note.text)?.[1] ?? []).toSorted(),
      ['a', 'c', 'f', 'g', 'h']
    )
  })

  it('has kernel settings with any value', () => {
    const { node } = containerlab({
      nodes: { n: { sysctls: { 'net.ipv4.ip_local_reserved_ports': '80,90' } } }
    })
    assert.equal(node.commands.at(-1)?.text, "sysctl -w 'net.ipv4.ip_local_reserved_ports=80,90'")
  })

  it('has an error that names Go templates if they are not inside values', () => {
    const read = (nodes: string): unknown =>
      readContainerlab(`name: l\ntopology:\n  nodes:\n${nodes}`, 'l.clab.yml', folderOf({}), new Notes())
    assert.throws(() => read('{{- range $i := seq 1 3 }}\n    n{{ $i }}: {}\n{{- end }}\n'), {
      message: 'l.clab.yml:4: VIOLIN does not expand Go templates',
      remedy: /containerlab deploy -t l.clab.yml --export-rendered/
    })
    assert.throws(() => read('    n: { env: { A: "{{ .a }}" }, exec: 5 }\n'), /is not a containerlab file/)
    read('    n: { env: { A: "{{ .a }}" } }\n')
  })

  it('has a note for each part that is left out', () => {
    const { notes } = containerlab(
      {
        nodes: {
          n: { exec: ['echo {{ .x }}'], binds: ['d:/d', '.:/lab'], env: { ['__IMPORT_ENVS']: 'true' } },
          m: {}
        },
        links: [{ endpoints: ['n:eth1', 'm:eth1'], ipv4: ['10.0.0.1', ''] }]
      },
      { ...folderOf({ 'd/a': '' }), skipped: [{ path: 'd/b', why: 'a link to a folder' }] },
      { mtu: 1400, network: 'own' }
    )
    const parts = ['template', 'd/b is not', 'whole folder', '__IMPORT_ENVS', '10.0.0.1 is not', '`mtu`']
    assert.deepEqual(
      parts.filter((part) => !notes.includes(part)),
      []
    )
    assert.equal(notes.split('\n').length, parts.length)
  })
})

describe('a device of Kathará', () => {
  it('has kernel settings with any value', () => {
    const values = ['net.ipv4.tcp_rmem=4096 87380 16777216', 'net.a = 80,90', 'net.b=$(id)', 'net.c=1', '-p']
    const { node } = kathara(
      folderOf({ 'lab.conf': values.map((value) => `a[sysctl]="${value}"`).join('\n') })
    )
    assert.deepEqual(
      node.commands.flatMap(({ text }) => /^sysctl -w (.*)/.exec(text)?.[1] ?? []),
      ["'net.ipv4.tcp_rmem=4096 87380 16777216'", "'net.a=80,90'", "'net.b=$(id)'", 'net.c=1']
    )
  })

  it('has a note if its commands name a file that keeps the line ends of Windows', () => {
    const notes = new Notes()
    const files = { 'a/root/setup': 'x\r\n', 'a/root/other': 'x\r\n', 'a/etc/x': 'x\r\n' }
    readKathara(
      folderOf({ 'lab.conf': 'a[0]=A', 'a.startup': 'sh /root/setup /etc/x', ...files }),
      'lab',
      notes
    )
    assert.deepEqual(
      notes.all.map(({ file }) => file),
      ['lab/a/root/setup']
    )
  })

  it('has its empty folders, and can run the files in /var/www', () => {
    const files = folderOf({ 'lab.conf': 'a[0]=A', 'a/var/www/x.cgi': '' })
    const { node } = kathara({
      ...files,
      folders: ['a', 'a/var', 'a/var/my logs', 'a/var/www', 'b', 'b/x']
    })
    assert.deepEqual(
      node.commands.map(({ text }) => text),
      ["mkdir -p '/var/my logs'", 'chmod -R 777 /var/www/*']
    )
  })
})
