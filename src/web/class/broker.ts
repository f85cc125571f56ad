/**
 * Answers the calls of the jailed server (calls.ts), with the rights of the daemon's user. It trusts the server no more
 * than a browser: each call needs a link, and reaches only the copies that this link opens.
 */
import { once } from 'node:events'
import { chmod } from 'node:fs/promises'
import { createServer, type Socket } from 'node:net'
import type { Service } from '#api/contract.ts'
import { splice } from '#api/splice.ts'
import type { Coursework } from '#class/coursework.ts'
import type { Management } from '#class/management.ts'
import {
  type Answer,
  callSchema,
  encodeLine,
  maxCallBytes,
  maxConnections,
  readLine,
  type RouteCall
} from './calls.ts'
import { CheckRuns } from './check-runs.ts'
import { Consoles } from './consoles.ts'
import { Copies } from './copies.ts'
import { assertCanManage, disclose, Guard, Refusal, studentOf } from './guard.ts'
import { Quotas } from './quotas.ts'
import { type Route, type RouteParts, routes } from './routes.ts'

/** Longest time for which a console outlasts its link. */
const linkCheckMs = 1_000

export interface BrokerOptions {
  /** The host's folder, and the name of a class in it. */
  readonly dir: string
  readonly name: string
  readonly service: Service
  readonly coursework: Coursework
  readonly management: Management
  readonly now: () => number
}

export interface ServedClasses {
  /** Returns the classes that are served now. */
  readonly names: () => Promise<readonly string[]>
  readonly optionsOf: (name: string) => BrokerOptions
}

const invalidLink = {
  status: 401,
  message: 'this link is not valid',
  remedy: 'ask your teacher for a new one'
}

/** Returns the parts of one class, which shares none with another. */
function partsOf(options: BrokerOptions, isServed: () => Promise<boolean>): RouteParts {
  const { dir, name, service, coursework, management, now } = options
  const guard = new Guard(dir, name, now, isServed)
  const copies = new Copies(service, coursework)
  const quotas = new Quotas(now)
  const consoles = new Consoles({ service, guard, copies, coursework, quotas })
  const runs = new CheckRuns((...request) => copies.run(...request), now)
  return { name, service, coursework, management, guard, copies, quotas, runs, consoles }
}

/** Listens on a Unix socket that every user can open, so the folder of `path` must be private. */
export async function startBroker(
  { names, optionsOf }: ServedClasses,
  path: string
): Promise<AsyncDisposable> {
  const classes = new Map<string, RouteParts>()
  const isServed = async (name: string): Promise<boolean> => (await names()).includes(name)
  const classOf = async (token: string): Promise<RouteParts | null> => {
    for (const name of await names()) {
      const parts = classes.getOrInsertComputed(name, () => partsOf(optionsOf(name), () => isServed(name)))
      // Unreadable links of one class must not close the others.
      if ((await parts.guard.links.find(token).catch(() => null)) !== null) return parts
    }
    return null
  }
  const open = new Set<Socket>()
  const server = createServer((socket) => {
    open.add(socket)
    socket.on('error', () => socket.destroy()).once('close', () => open.delete(socket))
    serveCall(classOf, socket).catch(() => socket.destroy())
  })
  server.maxConnections = maxConnections
  await once(server.listen({ path, backlog: maxConnections }), 'listening')
  // Without a listener, a failed accept, as with too many open files, would end the process.
  server.on('error', () => undefined)
  await chmod(path, 0o666)
  const linkChecks = setInterval(
    () => classes.forEach(({ consoles }) => void consoles.closeEnded()),
    linkCheckMs
  )
  return {
    async [Symbol.asyncDispose]() {
      clearInterval(linkChecks)
      for (const socket of open) socket.destroy()
      server.close()
      await Promise.all([...classes.values()].map(({ runs }) => runs[Symbol.asyncDispose]()))
    }
  }
}

async function serveCall(
  classOf: (token: string) => Promise<RouteParts | null>,
  socket: Socket
): Promise<void> {
  const call = callSchema.parse(await readLine(socket, maxCallBytes))
  const finish = (answer: Answer): void => void socket.resume().end(encodeLine(answer))
  const parts = await classOf(call.key)
  if (parts === null) return finish(invalidLink)
  if (call.kind === 'route') return finish(await answerRoute(parts, call))
  try {
    const session = await parts.consoles.open(socket, call)
    socket.write(encodeLine({ ok: null }))
    splice(socket, session)
  } catch (error: unknown) {
    const { message, remedy } = disclose({ isTeacher: false }, error)
    finish({ status: 403, message, remedy })
  }
}

async function answerRoute(parts: RouteParts, call: RouteCall): Promise<Answer> {
  const { key, path, student } = call
  const visitor = await parts.guard.admit(key)
  if (visitor === null) return invalidLink
  const route: Route<unknown> | undefined = Object.entries(routes).find(
    ([name]) => path === `/class/${name}`
  )?.[1]
  if (route === undefined || (route.needs !== 'link' && !visitor.isTeacher))
    return { status: 404, message: 'no such request' }
  try {
    if (route.needs === 'manager') assertCanManage(visitor, parts.name)
    return {
      ok: await ('ofCopy' in route
        ? route.ofCopy(parts, visitor, studentOf(visitor, student), call)
        : route.ofClass(parts, visitor, call))
    }
  } catch (error: unknown) {
    const { message, remedy } = disclose(visitor, error)
    return { status: error instanceof Refusal ? 403 : 502, message, remedy }
  }
}
