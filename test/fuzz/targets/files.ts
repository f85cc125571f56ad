/** Decoders of files: images, scenarios, labs of other programs. */
import { readFileSync } from 'node:fs'
import assert from 'node:assert/strict'
import { isIP } from 'node:net'
import { listZip } from '#archive/zip.ts'
import { ViolinError } from '#core/base/errors.ts'
import { isName } from '#core/base/name.ts'
import { parsePublishedPort } from '#core/spec/published-port.ts'
import { decodeFileIndex, encodeFileIndex, storedFile } from '#core/files/file-index.ts'
import { decodeManifest, encodeManifest, imageLimits } from '#core/spec/image.ts'
import {
  linkParameters,
  type LinkParameter,
  formatLinkParameter,
  parseLinkParameter
} from '#core/spec/link.ts'
import { isTraceData } from '#core/spec/link/trace.ts'
import { formatTraceFile, parseTraceFile } from '#topology/links/trace-file.ts'
import { MalformedDataError } from '#core/base/cbor.ts'
import { decodeText } from '#core/base/text-file.ts'
import { parseBinds } from '#importer/formats/containerlab/binds.ts'
import { ContainerlabFile } from '#importer/formats/containerlab/file.ts'
import { parseEnvFile, VariableError } from '#importer/formats/env-file.ts'
import { containerlabReferences, expandVariables } from '#importer/formats/containerlab/variables.ts'
import { Notes } from '#importer/foreign.ts'
import { readCoreImn } from '#importer/formats/core/imn.ts'
import { readCoreXml } from '#importer/formats/core/xml.ts'
import { readGns3 } from '#importer/formats/gns3/gns3.ts'
import { readGraphml } from '#importer/formats/graphml.ts'
import { parseMac } from '#importer/network/mac.ts'
import { formatAddress6, parseAddress, parseAddress6 } from '#importer/network/subnets.ts'
import { parseTopology } from '#topology/parse.ts'
import { parseChecks } from '#topology/checks/read.ts'
import { parseScenario } from '#topology/scenario/scenario.ts'
import { coreImn, coreXml, gns3, zipOf } from '../../importer/drawn-samples.ts'
import { folderOf, graphml } from '../../importer/samples.ts'
import { bytesOf, same, type Target, text } from '../target.ts'
import { parseScript, quote } from '#core/base/shell.ts'

/** Returns whether a reader accepts a file; checks that an error is one line with the place. */
function taken(read: () => void): boolean {
  try {
    read()
    return true
  } catch (error: unknown) {
    if (!(error instanceof ViolinError) || error.code !== 'topology-invalid') throw error
    assert.doesNotMatch(error.message, /\n/)
    return false
  }
}

const file = storedFile({ path: '/etc/motd', mode: 0o644 }, { hash: 'ab'.repeat(32), bytes: 5 })

const fileIndexes: Target = {
  name: 'index of file sets',
  enters: ['core/files/file-index.ts decodeFileIndex'],
  form: 'bytes',
  samples: [
    encodeFileIndex(
      new Map([
        [
          'a',
          {
            files: [file],
            run: file.stored,
            shared: [
              { path: '/s', source: 's', files: [file] },
              {
                path: '/a',
                source: 'a',
                files: [],
                archive: { data: file.data, stored: file.stored, entries: 1, exclude: ['*.log'] }
              }
            ]
          }
        ]
      ])
    )
  ],
  maxBytes: 4096,
  weight: 1,
  decode(bytes) {
    try {
      const index = decodeFileIndex(bytes)
      assert.deepEqual(decodeFileIndex(encodeFileIndex(index)), index)
      return true
    } catch (error: unknown) {
      if (!(error instanceof MalformedDataError)) throw error
      return false
    }
  }
}

const manifests: Target = {
  name: 'manifest of an image',
  enters: ['core/spec/image.ts decodeManifest'],
  form: 'bytes',
  samples: [
    encodeManifest({
      format: 1,
      entries: [
        { kind: 'folder', path: 'bin' },
        { kind: 'file', path: 'bin/sh', executable: true, bytes: 5 },
        { kind: 'link', path: 'sbin', target: 'bin' }
      ],
      pieces: [new Uint8Array(32)]
    }),
    encodeManifest({
      format: 2,
      entries: [
        { kind: 'file', path: 'a', executable: false, bytes: 0, modified: 1_700_000_000 },
        { kind: 'hard-link', path: 'b', target: 'a', modified: 1_700_000_000 }
      ],
      pieces: []
    })
  ],
  maxBytes: Math.min(4096, imageLimits.manifestBytes),
  weight: 1,
  decode(bytes) {
    try {
      same(encodeManifest(decodeManifest(bytes)), bytes)
      return true
    } catch (error: unknown) {
      if (!(error instanceof MalformedDataError)) throw error
      return false
    }
  }
}

const lab = parseTopology(
  'name: line\ndriver: netns\nlans: { l: { subnet: 10.0.0.0/24 } }\nhosts: { a: { lan: l }, b: { lan: l } }\n',
  { file: 'line.yaml', readFile: () => ({ data: new Uint8Array(0), mode: 0o644 }) }
)

const scenarios: Target = {
  name: 'scenario',
  enters: ['topology/scenario/scenario.ts parseScenario'],
  form: 'text',
  samples: [
    readFileSync(new URL('../../../examples/experiment/cut.yaml', import.meta.url)),
    bytesOf(`name: cut
topology: line.yaml
env: { A: b }
steps:
  - { name: pings, at: 1s, exec: a, run: ping -c 3 b, timeout: 30s }
  - { name: cut, after: pings, wait: 500ms, link: 'a:eth0', down: true }
  - { name: kept, after: cut, gather: a, files: [/tmp/pings] }
`)
  ].map((sample) => new Uint8Array(sample)),
  maxBytes: 4096,
  weight: 0.5,
  decode: (bytes) =>
    taken(() =>
      parseScenario(text(bytes), {
        file: 's.yaml',
        readTopology: () => ({ topology: lab, variables: new Map() })
      })
    )
}

const checks: Target = {
  name: 'checks',
  enters: ['topology/checks/read.ts parseChecks'],
  form: 'text',
  samples: [
    bytesOf(`checks:
  web: { from: a, reachable: 'b:eth0', tcp: 80, path: [r], points: 2, hint: Start it, deadline: 5s }
  route: { from: r, route: 10.0.0.0/24, via: 10.0.1.1, protocol: ospf }
  page: { from: a, run: cat page, matches: '^(a|b){2,9}$', json: { up: [true] } }
`)
  ],
  maxBytes: 4096,
  weight: 0.5,
  decode: (bytes) =>
    taken(() =>
      parseChecks(text(bytes), { file: 'c.yaml', readFile: () => ({ data: new Uint8Array(0), mode: 0o644 }) })
    )
}

const graphs: Target = {
  name: 'GraphML',
  enters: ['importer/formats/graphml.ts readGraphml'],
  form: 'text',
  samples: [bytesOf(graphml)],
  maxBytes: 4096,
  weight: 0.5,
  decode: (bytes) => taken(() => readGraphml(text(bytes), 'g.graphml', new Notes()))
}

const drawnLabs: Target = {
  name: 'GNS3 project and CORE scenario',
  enters: [
    'importer/formats/gns3/file.ts parseGns3',
    'importer/formats/core/xml.ts readCoreXml',
    'importer/formats/core/imn.ts readCoreImn'
  ],
  form: 'text',
  samples: [JSON.stringify(JSON.parse(gns3['project.gns3'] as string)), coreXml, coreImn].map(bytesOf),
  maxBytes: 4_096,
  weight: 0.5,
  decode: (bytes) =>
    [
      taken(() => readGns3(text(bytes), 'p.gns3', folderOf(gns3), '.', new Notes())),
      taken(() => readCoreXml(text(bytes), 's.xml', new Notes())),
      taken(() => readCoreImn(text(bytes), 's.imn', new Notes()))
    ].includes(true)
}

const zipArchives: Target = {
  name: 'ZIP archive',
  enters: ['archive/zip.ts listZip'],
  form: 'bytes',
  samples: [new Uint8Array(zipOf({ 'project.gns3': '{}', 'a/b': 'text '.repeat(20) }))],
  maxBytes: 1_024,
  weight: 1,
  decode(bytes) {
    const zip = Buffer.from(bytes)
    try {
      for (const entry of listZip((at, length) => zip.subarray(at, at + length), zip.length))
        if (entry.read().length !== entry.bytes) throw new TypeError('an entry has another size')
      return true
    } catch (error: unknown) {
      const isOfZlib = /^(?:Z_|ZSTD_|ERR_BUFFER_TOO_LARGE)/.test((error as NodeJS.ErrnoException).code ?? '')
      if (!isOfZlib && (error as Error).constructor !== Error) throw error
      return false
    }
  }
}

const words: Target = {
  name: 'words of a link, and addresses of other labs',
  enters: [
    'core/spec/link/parameters.ts parseLinkParameter',
    'importer/network/mac.ts parseMac',
    'importer/network/subnets.ts parseAddress',
    'importer/network/subnets.ts parseAddress6'
  ],
  form: 'text',
  samples: ['20ms', '1.5%', '10mbit', '100', '10.0.0.1/24', 'fd00:1::2/64', '02-00-00-00-00-0A'].map(bytesOf),
  maxBytes: 128,
  weight: 3,
  decode(bytes) {
    const line = text(bytes)
    const ipv6 = parseAddress6(line)
    if (ipv6 !== null) assert.deepEqual(parseAddress6(formatAddress6(ipv6)), ipv6)
    const mac = parseMac(line)
    if (mac !== null) assert.equal(parseMac(mac), mac)
    let isTaken = parseAddress(line) !== null || ipv6 !== null || mac !== null
    for (const word of Object.keys(linkParameters) as LinkParameter[]) {
      const value = parseLinkParameter(word, line)
      if (value === null) continue
      isTaken = true
      assert.ok(Number.isSafeInteger(value) && value >= 0 && value <= linkParameters[word].max)
      if (value > 0) assert.ok(parseLinkParameter(word, formatLinkParameter(word, value)) !== null)
    }
    return isTaken
  }
}

const traces: Target = {
  name: 'trace of a link, as a file or packed',
  enters: ['topology/links/trace-file.ts parseTraceFile', 'core/spec/link/trace.ts decodeTrace'],
  form: 'text',
  samples: ['1\n1\n40\n', 'time,rate,delay,loss\n0,1.5,20,0\n2,0,30ms,1\n', 'ADCuC'].map(bytesOf),
  maxBytes: 256,
  weight: 2,
  decode(bytes) {
    if (isTraceData(text(bytes))) return true
    try {
      const trace = parseTraceFile(bytes, 'trace')
      assert.deepEqual(parseTraceFile(bytesOf(formatTraceFile(trace)), 'trace'), trace)
      return true
    } catch (error: unknown) {
      if (error instanceof ViolinError) return false
      throw error
    }
  }
}

const publishedPorts: Target = {
  name: 'port that a jetway publishes',
  enters: ['core/spec/published-port.ts parsePublishedPort'],
  form: 'text',
  samples: ['8080:web:80', '127.0.0.1:8080:web:80', '[::1]:53:dns:53/udp'].map(bytesOf),
  maxBytes: 128,
  weight: 2,
  decode(bytes) {
    const published = parsePublishedPort(text(bytes))
    if (published === null) return false
    assert.ok(isName(published.entity))
    for (const port of [published.port, published.target]) assert.ok(port >= 1 && port <= 65_535)
    if (published.address !== undefined) assert.notEqual(isIP(published.address), 0)
    return true
  }
}

const texts: Target = {
  name: 'text of a file',
  enters: ['core/base/text-file.ts decodeText'],
  form: 'bytes',
  samples: [
    bytesOf('\ufeff{ "vms": 3 }\r\n'),
    bytesOf('name: café\n'),
    new Uint8Array(Buffer.from('\ufeffname: net\n', 'utf16le')),
    Uint8Array.of(0x6e, 0xe9, 0x0a)
  ],
  maxBytes: 256,
  weight: 2,
  decode(bytes) {
    try {
      const decoded = decodeText(bytes, 'net.yaml')
      assert.ok(!decoded.includes('\0'))
      if (!decoded.startsWith('\ufeff')) assert.equal(decodeText(bytesOf(decoded)), decoded)
      return true
    } catch (error: unknown) {
      if (!(error instanceof ViolinError) || error.code !== 'usage') throw error
      assert.match(error.message, /^net\.yaml.* .*$/)
      return false
    }
  }
}

const emptyLab = new ContainerlabFile('name: l\ntopology: { nodes: {} }', 'l.clab.yml', new Notes())

const binds: Target = {
  name: 'binds of containerlab',
  enters: ['importer/formats/containerlab/binds.ts parseBinds'],
  form: 'text',
  samples: ['./a/../b:/x/:ro', '__clabNodeDir__/c:/x\nd:/x'].map(bytesOf),
  maxBytes: 4_096,
  weight: 1,
  decode(bytes) {
    const written = text(bytes)
      .split('\n')
      .map((value) => ({ value, path: [] }))
    const targets = parseBinds(emptyLab, 'l', 'n', written).map(({ inside }) => inside)
    assert.equal(new Set(targets).size, targets.length)
    return !targets.includes('')
  }
}

const variables: Target = {
  name: 'variables of containerlab',
  enters: ['importer/formats/containerlab/variables.ts expandVariables'],
  form: 'text',
  samples: ['A=1\nexport B="two" # words\r\n', 'C=${A:-${B}} $A $$ ${D:+x}\n'].map(bytesOf),
  maxBytes: 4_096,
  weight: 2,
  decode(bytes) {
    const file = text(bytes)
    try {
      const env = parseEnvFile(file, containerlabReferences)
      expandVariables(file, Object.fromEntries(env))
      return env.size > 0
    } catch (error: unknown) {
      if (!(error instanceof VariableError)) throw error
      return false
    }
  }
}

const scripts: Target = {
  name: 'shell scripts',
  enters: ['core/base/shell.ts parseScript'],
  form: 'text',
  samples: [
    'n=$((1<<10)); a "$(b `c`)" 2>&1 && d \\\n e # f\ncat <<-E\n\tE\n',
    "f() { case ${1} in a|b) c 'd';; esac; }\nfor i in 1; do (f) & done\n"
  ].map(bytesOf),
  maxBytes: 4_096,
  weight: 2,
  decode(bytes) {
    const script = text(bytes)
    const commands = parseScript(script)
    const lines = script.split('\n').length
    for (const one of commands)
      assert.ok(one.words.length + one.redirections.length > 0 && one.line >= 1 && one.line <= lines)
    assert.deepEqual(parseScript(`a ${quote(script)}`)[0]?.words, ['a', script])
    return commands.length > 0
  }
}

export const files: readonly Target[] = [
  manifests,
  traces,
  fileIndexes,
  checks,
  scenarios,
  graphs,
  drawnLabs,
  zipArchives,
  words,
  publishedPorts,
  texts,
  binds,
  variables,
  scripts
]
