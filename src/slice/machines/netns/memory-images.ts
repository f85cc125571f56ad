/**
 * Adapts the images that `criu dump` wrote on another host, so that `criu restore` puts the programs into the existing
 * namespaces of a machine. The images come from outside: a wrong one must only fail. An image begins with its type, in
 * 4 or 8 bytes. Then follow messages of protocol buffers, each after its length (criu.org/Images).
 */

/** A field of a message: its key, and its value as it is encoded. */
interface Field {
  readonly number: number
  readonly key: number
  readonly value: Uint8Array
}

/** Returns the changed value of a field; null removes the field. */
type Change = (value: Uint8Array) => Uint8Array | null

/** First number of images whose type follows in the next 4 bytes. */
const commonMagic = 0x5456_4319
const remove: Change = () => null
/** Value of the inventory's `network_lock_method` that stands for no lock: the ports of the machine are closed. */
const noLock = 2
/** Programs find more numbers of processes below this one than they use. */
const maxProcess = 4_000_000

/** Numbers of the fields in criu's images. */
const fields = {
  inventory: { ids: 3, lock: 11 },
  process: { pid: 1, parent: 2, group: 3, session: 4, thread: 5 },
  file: { regular: 3, regularMount: 7, socket: 16, socketMount: 17 },
  core: { task: 3, thread: 5, seccomp: [11, 12], parentDeathSignal: 8 }
} as const
/** The ids of a process's namespaces, which follow those of its memory, files and signal handlers. */
const firstNamespace = 5

/** Reads and replaces images by their name without `.img`. */
export interface Images {
  readonly names: readonly string[]
  read(name: string): Uint8Array
  write(name: string, bytes: Uint8Array): void
}

/**
 * Adapts all images. The machine's first process becomes an ordinary one, since the machine here has its own. Returns
 * its new number, which is higher than those of all others. Throws RangeError.
 */
export function adaptImages(images: Images): number {
  const [inventory] = messages(images.read('inventory'))
  if (inventory === undefined) throw new RangeError('the inventory is empty')
  const namespaces = split(valueOf(inventory, fields.inventory.ids)).filter(isNamespace)
  const processes = messages(images.read('pstree'))
  const { pid, parent, group, session, thread } = fields.process
  const numbers = processes.flatMap((one) =>
    split(one).flatMap(({ number, value }) => (number <= thread ? [varint(value, 0).value] : []))
  )
  const first = Math.max(1, ...numbers) + 1
  if (!(first < maxProcess)) throw new RangeError('a process has an invalid number')
  const renumber: Change = (value) => (varint(value, 0).value === 1 ? encodeVarint(first) : value)
  // In the session of the first process, there is only the child for which it waits.
  const kept = processes.filter((one) => numberOf(one, session) !== 1 || numberOf(one, pid) === 1)
  const changes = new Map([pid, parent, group, session, thread].map((number) => [number, renumber]))
  const replace = (name: string, change: (message: Uint8Array) => Uint8Array): void =>
    images.write(name, encode(images.read(name), messages(images.read(name)).map(change)))
  images.write(
    'pstree',
    encode(
      images.read('pstree'),
      kept.map((one) => edit(one, changes))
    )
  )
  replace('inventory', (one) => edit(one, new Map([[fields.inventory.lock, () => encodeVarint(noLock)]])))
  replace('files', withoutMounts)
  // The jail of the slice has the same filter.
  images.write('seccomp', encode(images.read('seccomp'), [new Uint8Array(0)]))
  for (const name of images.names) {
    if (/^ids-\d+$/.test(name))
      replace(name, (one) => join([...split(one).filter((field) => !isNamespace(field)), ...namespaces]))
    if (/^core-\d+$/.test(name)) replace(name, (one) => withoutSeccomp(one, name === 'core-1'))
  }
  for (const name of images.names)
    if (/^(core|mm|pagemap|ids|fs)-1$/.test(name))
      images.write(name.replace(/1$/, String(first)), images.read(name))
  return first
}

function isNamespace({ number }: Field): boolean {
  return number >= firstNamespace
}

/** Removes the numbers of mounts, which differ here: files are found by their path. */
function withoutMounts(file: Uint8Array): Uint8Array {
  const { regular, regularMount, socket, socketMount } = fields.file
  return edit(
    file,
    new Map([
      [regular, inside(new Map([[regularMount, remove]]))],
      [socket, inside(new Map([[socketMount, remove]]))]
    ])
  )
}

/** Removes the filter of system calls, and from the former first process also the signal at its parent's end. */
function withoutSeccomp(core: Uint8Array, isFirst: boolean): Uint8Array {
  const { task, thread, seccomp, parentDeathSignal } = fields.core
  const filter = seccomp.map((number) => [number, remove] as const)
  return edit(
    core,
    new Map([
      [task, inside(new Map(filter))],
      [thread, inside(new Map(isFirst ? [...filter, [parentDeathSignal, remove]] : filter))]
    ])
  )
}

/** Returns the change of a field that contains a message. */
function inside(changes: ReadonlyMap<number, Change>): Change {
  return (value) => {
    const message = edit(content(value), changes)
    return concat([encodeVarint(message.length), message])
  }
}

function edit(message: Uint8Array, changes: ReadonlyMap<number, Change>): Uint8Array {
  return join(
    split(message).flatMap((field) => {
      const change = changes.get(field.number)
      const value = change === undefined ? field.value : change(field.value)
      return value === null ? [] : [{ ...field, value }]
    })
  )
}

function numberOf(message: Uint8Array, field: number): number {
  const found = split(message).find(({ number }) => number === field)
  return found === undefined ? 0 : varint(found.value, 0).value
}

function valueOf(message: Uint8Array, field: number): Uint8Array {
  const found = split(message).find(({ number }) => number === field)
  if (found === undefined) throw new RangeError(`field ${field} is missing`)
  return content(found.value)
}

/** Returns the bytes of a value that starts with its length. */
function content(value: Uint8Array): Uint8Array {
  const { value: length, end } = varint(value, 0)
  if (end + length !== value.length) throw new RangeError('a field is no message')
  return value.subarray(end)
}

function headerBytes(image: Uint8Array): number {
  return new DataView(image.buffer, image.byteOffset, image.byteLength).getUint32(0, true) === commonMagic
    ? 8
    : 4
}

function messages(image: Uint8Array): Uint8Array[] {
  const view = new DataView(image.buffer, image.byteOffset, image.byteLength)
  const found: Uint8Array[] = []
  for (let at = headerBytes(image); at < image.length;) {
    const length = view.getUint32(at, true)
    at += 4
    if (at + length > image.length) throw new RangeError('an image is cut off')
    found.push(image.subarray(at, at + length))
    at += length
  }
  return found
}

function encode(image: Uint8Array, all: readonly Uint8Array[]): Uint8Array {
  const parts = all.flatMap((message) => {
    const length = new Uint8Array(4)
    new DataView(length.buffer).setUint32(0, message.length, true)
    return [length, message]
  })
  return concat([image.subarray(0, headerBytes(image)), ...parts])
}

function split(message: Uint8Array): Field[] {
  const found: Field[] = []
  for (let at = 0; at < message.length;) {
    const { value: key, end: start } = varint(message, at)
    const end = endOf(message, start, key & 7)
    if (end > message.length) throw new RangeError('a message is cut off')
    found.push({ number: Math.floor(key / 8), key, value: message.subarray(start, end) })
    at = end
  }
  return found
}

/** Returns the end of a value by its wire type. */
function endOf(message: Uint8Array, start: number, type: number): number {
  if (type === 0) return varint(message, start).end
  if (type === 1) return start + 8
  if (type === 5) return start + 4
  if (type !== 2) throw new RangeError(`a field has the unknown type ${type}`)
  const { value, end } = varint(message, start)
  return end + value
}

function join(all: readonly Field[]): Uint8Array {
  return concat(all.flatMap(({ key, value }) => [encodeVarint(key), value]))
}

function varint(bytes: Uint8Array, at: number): { readonly value: number; readonly end: number } {
  let value = 0
  for (let index = 0; index < 10; index++) {
    const byte = bytes[at + index]
    if (byte === undefined) break
    value += (byte & 127) * 2 ** (7 * index)
    if (byte < 128) return { value, end: at + index + 1 }
  }
  throw new RangeError('a number is cut off')
}

function encodeVarint(value: number): Uint8Array {
  const bytes: number[] = []
  for (let rest = value; ; rest = Math.floor(rest / 128)) {
    if (rest < 128) return Uint8Array.from([...bytes, rest])
    bytes.push((rest % 128) | 128)
  }
}

function concat(parts: readonly Uint8Array[]): Uint8Array {
  return new Uint8Array(Buffer.concat(parts))
}
