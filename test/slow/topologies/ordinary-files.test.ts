/** Files as users of other tools write them: each is accepted, or gets a message that leads to one that is. */
import assert from 'node:assert/strict'
import { globSync, readFileSync } from 'node:fs'
import { describe, it } from 'node:test'
import * as fc from 'fast-check'
import { ViolinError } from '#core/base/errors.ts'
import type { Topology } from '#core/spec/spec.ts'
import { readerOf } from '#topology/files.ts'
import { writeTopologyText } from '#topology/output/write.ts'
import { parseTopology } from '#topology/parse.ts'
import { parseScenario, type ReadTopology } from '#topology/scenario/scenario.ts'

const local = {
  'my setup.sh': 'echo file\n',
  'setup.sh': 'echo setup\n',
  'parts/p.yaml': 'hosts: { a: { run: httpd -h /srv }, b: { run: own script } }\n',
  'parts/own script': 'echo own\n'
}
const reader = readerOf(
  new Map(Object.entries(local).map(([path, text]) => [path, { data: Buffer.from(text), mode: 0o644 }])),
  'no such file'
)
const parse = (text: string): Topology => parseTopology(text, { file: 't', ...reader })
const head = 'name: t\nlans:\n  lan1: { subnet: 10.0.0.0/24 }\n  lan2: { subnet: 10.0.2.0/31 }\n'
const host = (keys: string): string => `${head}hosts:\n  a: { ${keys} }\n`

function refusal(read: () => unknown): string | null {
  try {
    read()
    return null
  } catch (error: unknown) {
    if (error instanceof ViolinError) return `${error.message}; ${error.remedy}`
    throw error
  }
}

describe('a short form means the same as the long one', () => {
  for (const [short, long] of [
    [host('memory: 128MB'), host('memory: 128M')],
    [host('memory: 1.5g'), host('memory: 1536M')],
    [host('memory: 256Mi'), host('memory: 256M')],
    [
      host('lan: lan1, link: { rate: 10Mbps, delay: 20 ms }'),
      host('lan: lan1, link: { rate: 10mbit, delay: 20ms }')
    ],
    [host('nics: [lan1, { lan: lan2 }]'), host('nics: [{ lan: lan1 }, { lan: lan2 }]')],
    [host('run: httpd -h /srv'), host('run: "httpd -h /srv\\n"')],
    [host('run: my setup.sh'), host('run: "echo file\\n"')],
    [
      `${head}include: parts/p.yaml`,
      `${head}hosts: { a: { run: "httpd -h /srv\\n" }, b: { run: "echo own\\n" } }`
    ],
    [
      host('nics: [lan1, { lan: lan1, link: { delay: 0 } }, lan2]').replace(
        '/24',
        '/24, link: { delay: 9ms, loss: 1% }'
      ),
      host('nics: [{ lan: lan1, link: { delay: 9ms, loss: 1% } }, { lan: lan1, link: { loss: 1% } }, lan2]')
    ],
    [
      host('lan: lan1, ports: [8080:80, "[::1]:53:53/udp"]'),
      `${host('lan: lan1')}jetways: { a-ports: { lan: lan1, mode: ports, ports: ["8080:a:80", "[::1]:53:a:53/udp"] } }`
    ]
  ] as const)
    it(short.replace(head, '').replaceAll(/\s+/g, ' '), () => {
      const topology = parse(short)
      assert.deepEqual(topology, parse(long))
      const { yaml, files } = writeTopologyText(topology, '')
      assert.deepEqual(parseTopology(yaml, { file: 't', ...readerOf(files, '') }).entities, topology.entities)
    })
})

describe('a wrong file is accepted after the change that its message names', () => {
  const outdent = 'is indented too far; move it to the left, with the lines that belong to it'
  for (const [wrong, message, right] of [
    [`${head}  hosts:\n    a:\n      lan: lan1\n`, `5:3: \`hosts:\` ${outdent}`, host('lan: lan1')],
    [`${head}  driver: netns\n`, `5:3: \`driver:\` ${outdent}`, `${head}driver: netns\n`],
    [
      `${head}hosts:\n  a:\n    b: { lan: lan1 }\n`,
      `7:5: \`b:\` ${outdent}`,
      `${head}hosts:\n  a:\n  b: { lan: lan1 }\n`
    ],
    [host('lan: lan1, link: { memory: 1G }'), `6:27: \`memory:\` ${outdent}`, host('lan: lan1, memory: 1G')],
    [
      `${head}hosts:\na: { lan: lan1 }\n`,
      '6:1: `a:` belongs under `hosts:`; indent it there',
      host('lan: lan1')
    ],
    [
      `${head}hosts:\n  a:\n  lan: lan1\n`,
      '7:3: `lan:` belongs to an entry of `hosts:`; indent it further than the name of that entry',
      `${head}hosts:\n  a:\n    lan: lan1\n`
    ],
    [
      `${head}hosts:\n  a:\n    lan: lan1\n    link:\n    delay: 20ms\n`,
      '9:5: `delay:` belongs under `link:`; write `link: { delay: 20ms }`',
      host('lan: lan1, link: { delay: 20ms }')
    ],
    [
      host('mtu: 1400'),
      '6:8: `mtu:` belongs to a vLAN under `lans:`; move it there, or remove it',
      head.replace('/24', '/24, mtu: 1400')
    ],
    [`\`\`\`yaml\n${head}`, '1:1: a code fence of Markdown; remove the lines with ```', head],
    [host('lan:lan1'), '6:8: a space is missing after `lan:`; write `lan: lan1`', host('lan: lan1')],
    [
      'name: t\nlans: { l: 10.0.0.0/24 }',
      '2:9: `l:` needs keys with values; write `l: { subnet: 10.0.0.0/24 }`',
      'name: t\nlans: { l: { subnet: 10.0.0.0/24 } }'
    ],
    [
      host('lan: [lan1, lan2]'),
      '6:8: `lan:` takes one vLAN; write `nics:` for a list of vLANs',
      host('nics: [lan1, lan2]')
    ],
    [
      `${head}version: "3"\nservices: { a: }`,
      '6:1: unknown key `services`; use `hosts:`',
      `${head}hosts: { a: }`
    ],
    [host('networks: [lan1]'), '6:8: unknown key `networks`; use `nics:`', host('nics: [lan1]')],
    [host('environment: { A: b }'), '6:8: unknown key `environment`; use `env:`', host('env: { A: b }')],
    [
      host('run: [a, b]'),
      '6:8: `run:` is not a list; write `run: |`, and one command on each line below it',
      `${head}hosts:\n  a:\n    run: |\n      a\n      b\n`
    ],
    [
      host('lan: lan1, ports: [80]'),
      '6:27: "80" is not a port of the host with one of the machine; write it as 8080:80, 127.0.0.1:8080:80 or 5300:53/udp',
      host('lan: lan1, ports: [8080:80]')
    ],
    [
      host('ports: [8080:80]'),
      '6:8: `ports:` needs an address on a vLAN that is no cable; add `lan:` with a `subnet:`',
      host('lan: lan1, ports: [8080:80]')
    ]
  ] as const)
    it(message, () => {
      assert.equal(
        refusal(() => parse(wrong)),
        `t:${message}`
      )
      parse(right)
    })
})

it('a missing script, or one with arguments, is not taken for a command', () => {
  assert.match(refusal(() => parse(host('run: gone.sh'))) ?? '', /cannot be read: no such file/)
  assert.match(refusal(() => parse(host('run: setup.sh --fast'))) ?? '', /takes no arguments/)
})

describe('no text of zod or yaml reaches the user', () => {
  const libraryText =
    /Invalid |Unrecognized|Too (big|small)|[Ee]xpected \w+, received|undefined|\[object |Implicit|[Ff]low |[Bb]lock (coll|seq|scalar)|[Mm]apping|scalar|Unexpected |Unresolved|Missing |must (be|start)|`\d+:?`: /
  const values = [
    '[]',
    '{}',
    '[a]',
    '[[a]]',
    '[{}]',
    '{ a: b }',
    '{ 1a: [] }',
    '',
    'x',
    '-1',
    '1.5',
    '1e99',
    '*x',
    '!x y',
    '"',
    '@',
    'x'.repeat(300)
  ]
  const marks = [...Array.from(' \t\n:-,#&*!|>%@?"\'[]{}\\'), ': ', '- ', '\n  ', '\n---\n']
  const index = fc.nat({ max: 9_999 })
  const mutation = fc.oneof(
    fc.tuple(index, fc.constantFrom(...marks, ''), fc.nat(2)).map(
      ([at, mark, cut]) =>
        (text: string) =>
          text.slice(0, at % text.length) + mark + text.slice((at % text.length) + cut)
    ),
    fc.tuple(index, fc.constantFrom(...values)).map(([at, value]) => (text: string) => {
      const found = [...text.matchAll(/(?<=: )(?:\{[^{}\n]*\}|\[[^[\]\n]*\]|[^\s,{}[\]]+)/g)]
      const one = found[at % found.length]
      return one === undefined
        ? text
        : text.slice(0, one.index) + value + text.slice(one.index + one[0].length)
    }),
    fc.tuple(index, fc.boolean()).map(
      ([at, isDeeper]) =>
        (text: string) =>
          text
            .split('\n')
            .map((row, number, all) =>
              number !== at % all.length ? row : isDeeper ? `  ${row}` : row.replace(/^ {2}/, '')
            )
            .join('\n')
    )
  )
  const examples = globSync('examples/**/*.yaml')
    .toSorted()
    .map((path) => readFileSync(path, 'utf8').replaceAll(/^\s*#.*\n/gm, ''))
  const readFile = (): { data: Uint8Array; mode: number } => ({ data: Buffer.from('x\n'), mode: 0o644 })
  const readTopology = (): ReadTopology => ({
    topology: parse(head),
    variables: new Map()
  })

  it('for changed examples', async () => {
    const messages = new Set<string>()
    const check = (example: string, changes: readonly ((text: string) => string)[]): void => {
      const text = changes.reduce((changed, change) => change(changed), example)
      const message = refusal(() =>
        example.includes('\nsteps:')
          ? parseScenario(text, { file: 't', readTopology })
          : parseTopology(text, { file: 't', readFile })
      )
      if (message === null) return
      assert.match(message, /^t:\d+:\d+: /)
      assert.doesNotMatch(message, libraryText)
      messages.add(message.replace(/^\S+/, ''))
    }
    await fc.assert(
      fc.property(fc.constantFrom(...examples), fc.array(mutation, { minLength: 1, maxLength: 2 }), check),
      { numRuns: 2_000 }
    )
    assert.ok(messages.size > 200, `only ${messages.size} different messages`)
  })
})
