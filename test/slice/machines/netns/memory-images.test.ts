/** Tests the adaptation of criu's images with small images that have the same fields. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { adaptImages } from '#slice/machines/netns/memory-images.ts'

/** A message as pairs of a field's number and its value. */
type Message = readonly (readonly [field: number, value: number | Message])[]

const header = [0x19, 0x43, 0x56, 0x54, 1, 2, 3, 4]

/** Encodes a message whose numbers and lengths are below 128. */
function encode(message: Message): number[] {
  return message.flatMap(([field, value]) => {
    const key = field * 8 + (typeof value === 'number' ? 0 : 2)
    const bytes = typeof value === 'number' ? [value] : [encode(value).length, ...encode(value)]
    return [...(key < 128 ? [key] : [(key % 128) | 128, key >> 7]), ...bytes]
  })
}

function image(...messages: readonly Message[]): Uint8Array {
  const bodies = messages.map(encode)
  return Uint8Array.from([...header, ...bodies.flatMap((body) => [body.length, 0, 0, 0, ...body])])
}

function processEntry(pid: number, parent: number, session: number): Message {
  return [
    [1, pid],
    [2, parent],
    [3, session],
    [4, session],
    [5, pid]
  ]
}

/** Ids of the memory and files of a process, and of its user, mount and other namespaces. */
const ids = (user: number, mount: number): Message => [
  [1, 1],
  [2, 2],
  [5, 3],
  [9, mount],
  [10, user]
]

test('saved programs get the namespaces of the machine, and its former first process another number', () => {
  const images = new Map<string, Uint8Array>([
    [
      'inventory',
      image([
        [1, 2],
        [3, ids(7, 6)],
        [11, 1]
      ])
    ],
    ['pstree', image(processEntry(1, 0, 1), processEntry(2, 1, 1), processEntry(20, 1, 19))],
    [
      'files',
      image(
        [
          [1, 1],
          [
            3,
            [
              [1, 5],
              [7, 90],
              [8, 4]
            ]
          ]
        ],
        [
          [1, 9],
          [
            16,
            [
              [1, 6],
              [17, 91]
            ]
          ]
        ]
      )
    ],
    ['seccomp', image([[1, [[1, 1]]]])],
    ['ids-20', image(ids(10, 9))],
    [
      'core-1',
      image([
        [
          3,
          [
            [1, 1],
            [11, 2],
            [12, 0]
          ]
        ],
        [
          5,
          [
            [8, 9],
            [11, 2],
            [12, 0],
            [13, 1]
          ]
        ]
      ])
    ],
    [
      'core-20',
      image([
        [
          5,
          [
            [8, 9],
            [11, 2]
          ]
        ]
      ])
    ]
  ])
  const first = adaptImages({
    names: [...images.keys()],
    read: (name) => images.get(name) as Uint8Array,
    write: (name, bytes) => void images.set(name, bytes)
  })
  assert.equal(first, 21)
  const expected = {
    inventory: image([
      [1, 2],
      [3, ids(7, 6)],
      [11, 2]
    ]),
    pstree: image(processEntry(21, 0, 21), processEntry(20, 21, 19)),
    files: image(
      [
        [1, 1],
        [
          3,
          [
            [1, 5],
            [8, 4]
          ]
        ]
      ],
      [
        [1, 9],
        [16, [[1, 6]]]
      ]
    ),
    seccomp: image([]),
    'ids-20': image(ids(7, 6)),
    'core-21': image([
      [3, [[1, 1]]],
      [5, [[13, 1]]]
    ]),
    'core-20': image([[5, [[8, 9]]]])
  }
  for (const [name, bytes] of Object.entries(expected))
    assert.deepEqual(
      Buffer.from(images.get(name) as Uint8Array).toString('hex'),
      Buffer.from(bytes).toString('hex'),
      name
    )
})
