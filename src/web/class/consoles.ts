/** Opens the consoles and captures of a class, limits their number, and closes those whose link has ended. */
import type { Socket } from 'node:net'
import { Duplex, finished } from 'node:stream'
import type { Service } from '#api/contract.ts'
import type { Coursework } from '#class/coursework.ts'
import { readError } from '#core/base/errors.ts'
import { encodeSessionFrame, SessionDecoder, sessionFrameType } from '#core/base/session.ts'
import type { Student } from '#core/class/class.ts'
import type { CaptureCall, ConsoleCall } from './calls.ts'
import { openCapture } from './capture.ts'
import type { Copies } from './copies.ts'
import { disclose, type Guard, Refusal, studentOf, type Visitor } from './guard.ts'
import type { Quotas } from './quotas.ts'

/** Most open consoles of one link. */
export const maxConsoles = 16
/** Most of these in one machine. Its other sessions stay free for the teacher and the checks. */
export const maxMachineConsoles = 3
/** Most running captures of one link. The others of a copy stay free for the teacher. */
export const maxLinkCaptures = 4

type SessionCall = ConsoleCall | CaptureCall

interface OpenConsole {
  readonly kind: SessionCall['kind']
  readonly token: string
  readonly isTeacher: boolean
  readonly student: Student
  readonly entity: string
}

export interface ConsoleParts {
  readonly service: Service
  readonly quotas: Quotas
  readonly guard: Guard
  readonly copies: Copies
  readonly coursework: Coursework
}

export class Consoles {
  readonly #parts: ConsoleParts
  readonly #open = new Map<Socket, OpenConsole>()

  constructor(parts: ConsoleParts) {
    this.#parts = parts
  }

  /** Returns the number of consoles that a student has open. */
  countOf({ id }: Student): number {
    return [...this.#open.values()].filter(
      ({ kind, isTeacher, student }) => kind === 'console' && !isTeacher && student.id === id
    ).length
  }

  /** Returns a session that lasts as long as the socket of its call. Throws {@link Refusal}. */
  async open(socket: Socket, call: SessionCall): Promise<Duplex> {
    const visitor = await this.#parts.guard.admit(call.key).catch(() => null)
    if (visitor === null) throw new Refusal('this link is not valid', 'ask your teacher for a new one')
    return this.#enter(socket, visitor, call).catch((error: unknown) => {
      throw disclose(visitor, error)
    })
  }

  /** Closes the consoles of a machine, or of all, before a stop. Its host would report that it was stopped or moved. */
  closeIn({ id }: Student, machine?: string): void {
    for (const [socket, { kind, student, entity }] of this.#open)
      if (kind === 'console' && student.id === id && entity === (machine ?? entity)) socket.destroy()
  }

  /** Closes the consoles that their links no longer open, and all of them if the links cannot be read. */
  async closeEnded(): Promise<void> {
    const open = [...this.#open]
    const tokens = new Set(open.map(([, { token }]) => token))
    const visitors = await this.#parts.guard.admitAll(tokens).catch(() => null)
    for (const [socket, { token, student }] of open)
      if (visitors?.get(token)?.students.some(({ id }) => id === student.id) !== true) socket.destroy()
      // A socket whose input waits for the machine is not read, so only a write reveals that the server has closed it.
      else if (socket.isPaused() && socket.writable && socket.writableLength === 0) socket.write('')
  }

  async #enter(socket: Socket, visitor: Visitor, call: SessionCall): Promise<Duplex> {
    const { service, copies, coursework, quotas } = this.#parts
    const { kind, key: token } = call
    const student = studentOf(visitor, call.student)
    const [entity = ''] = kind === 'console' ? [call.entity] : call.part.split(':')
    const closed = this.#reserve(socket, { kind, token, isTeacher: visitor.isTeacher, student, entity })
    const { violin, nics } = await copies.machineOf(student, entity)
    let session: Duplex
    if (kind === 'console') {
      // The returning work would replace what the student does now.
      if (!visitor.isTeacher) await coursework.assertHasWork(student, entity)
      const terminal = { rows: call.rows, columns: call.columns }
      session = await service.session({ violin, entity, argv: [], terminal })
    } else {
      // A capture of a whole vLAN would contain the names and frames of attached hosts.
      const nic = nics.find(({ name }) => call.part === `${entity}:${name}`)?.name
      if (nic === undefined) throw new Refusal(`${entity} has no such interface`, 'choose a link on the map')
      using _ = quotas.take(visitor, 'captures')
      session = openCapture(service, violin, { entity, nic })
    }
    // Otherwise input that the machine has not read yet would keep the session open.
    void closed.then(() => session.destroy())
    return replaceFailure(session, (error) => disclose(visitor, error))
  }

  /** Counts a console until its socket closes, and resolves then. Throws {@link Refusal} above a limit. */
  #reserve(socket: Socket, wanted: OpenConsole): Promise<void> {
    if (socket.destroyed) throw new Refusal('the page was closed', 'open it again')
    const own = [...this.#open.values()].filter(
      ({ kind, token }) => kind === wanted.kind && token === wanted.token
    )
    const same = own.filter(
      ({ student, entity }) => student.id === wanted.student.id && entity === wanted.entity
    )
    const remedy = 'close one, perhaps in another window'
    const most = wanted.kind === 'console' ? maxConsoles : maxLinkCaptures
    if (own.length >= most) throw new Refusal(`this link has ${most} open ${wanted.kind}s`, remedy)
    if (wanted.kind === 'console' && same.length >= maxMachineConsoles)
      throw new Refusal(`this link has ${maxMachineConsoles} open consoles of ${wanted.entity}`, remedy)
    this.#open.set(socket, wanted)
    return new Promise((resolve) =>
      socket.once('close', () => {
        this.#open.delete(socket)
        resolve()
      })
    )
  }
}

/** Returns a session whose `failed` frame has another text, because the daemon's text can name hosts. */
function replaceFailure(session: Duplex, replace: (error: unknown) => Refusal): Duplex {
  const decoder = new SessionDecoder()
  const replaced = (payload: Uint8Array): Uint8Array =>
    Buffer.from(JSON.stringify(replace(readError(Buffer.from(payload).toString('utf8'))).toData()))
  const outer = new Duplex({
    read: () => void session.resume(),
    write: (chunk: Buffer, _encoding, done) => void session.write(chunk, () => done())
  })
  session.on('data', (chunk: Buffer) => {
    try {
      for (const { type, payload } of decoder.push(chunk))
        if (
          !outer.push(
            encodeSessionFrame(type, type === sessionFrameType.failed ? replaced(payload) : payload)
          )
        )
          session.pause()
    } catch {
      // The host of the machine sent an invalid frame.
      outer.destroy()
    }
  })
  finished(session, { writable: false }, () => outer.push(null))
  return outer
}
