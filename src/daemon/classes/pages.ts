/** Keeps a server running for the classes whose pages the daemon serves. Each server finds its classes in their files. */
import { found, passed } from '#core/status/problems/check.ts'
import type { Check } from '#api/results.ts'
import { errorData, ViolinError } from '#core/base/errors.ts'
import type { Log } from '#core/base/log.ts'
import { isDeepEqual } from '#core/spec/equality.ts'
import { type PageSettings, serverKeyOf, withPort } from '#core/class/pages.ts'
import { readClass } from '#store/classes/class-file.ts'
import { pageSettingsFile, readPageSettings, writePageSettings } from '#store/classes/page-settings.ts'
import { ReconcileLoop } from '../local/reconcile-loop.ts'
import { type PageServer, startPageServer } from './page-server.ts'

export class ClassPages {
  readonly #dir: string
  /** These and the subjects of the loop have the keys of {@link serverKeyOf}. */
  readonly #servers = new Map<string, PageServer>()
  readonly #loop: ReconcileLoop<string>
  readonly #closing = new AbortController()

  constructor(dir: string, log: Log) {
    this.#dir = dir
    this.#loop = new ReconcileLoop(
      () => this.#reconcile().catch((error: unknown) => this.#failed('', error)),
      (reason) => log.warn('pages of a class not served', { reason })
    )
  }

  /** Reads the settings of all classes, and starts and stops servers. Never rejects. */
  update(): Promise<void> {
    return this.#loop.update()
  }

  /** Serves a class from now on, and returns the port; null ends that. Throws ViolinError, and then changes nothing. */
  serve(name: string, settings: PageSettings | null): Promise<number | null> {
    const change = async (): Promise<number | null> => {
      if (settings === null && !(await readPageSettings(this.#dir)).has(name)) return null
      await readClass(this.#dir, name)
      const running = settings === null ? null : await this.#provide(name, settings)
      await writePageSettings(this.#dir, name, running)
      return running?.listen.port ?? null
    }
    return this.#loop.queue.run(change).finally(() => this.update())
  }

  /** Returns a check for each class that is to be served. */
  async checks(): Promise<Check[]> {
    return [...(await readPageSettings(this.#dir))].map(([name, settings]) => {
      const subject = `pages of ${name}`
      const command = `\`violin class serve ${name} --detach\``
      if (settings === null)
        return found('class-pages-down', subject, {
          detail: `${pageSettingsFile(this.#dir, name)} cannot be read`,
          remedy: `repeat ${command}`
        })
      const key = serverKeyOf(settings)
      if (this.#servers.has(key)) return passed(subject, `served on port ${settings.listen.port}`)
      return found('class-pages-down', subject, {
        detail: this.#loop.failureOf(key) ?? 'their server is starting',
        remedy: `the daemon keeps trying; ${command} takes another address or certificate`
      })
    })
  }

  async close(): Promise<void> {
    this.#closing.abort()
    await this.#loop.close()
    await Promise.all([...this.#servers.keys()].map((key) => this.#stop(key)))
  }

  async #reconcile(): Promise<void> {
    const all = [...(await readPageSettings(this.#dir)).values()].filter((settings) => settings !== null)
    const wanted = new Map(all.map((settings) => [serverKeyOf(settings), settings]))
    for (const key of this.#servers.keys()) if (!wanted.has(key)) await this.#stop(key)
    for (const [key, settings] of wanted)
      if (!this.#servers.has(key) && this.#loop.isDue(key))
        await this.#start(settings).catch((error: unknown) => this.#failed(key, error))
  }

  /** Returns the settings of a running server, which it starts if necessary. */
  async #provide(name: string, settings: PageSettings): Promise<PageSettings> {
    if (this.#servers.has(serverKeyOf(settings))) return settings
    const all = await readPageSettings(this.#dir)
    all.delete(name)
    const running = [...all].flatMap(([other, its]) =>
      its !== null && this.#servers.has(serverKeyOf(its)) ? { other, its } : []
    )
    const rival = running.find(({ its }) => isDeepEqual(its.listen, settings.listen))?.other
    if (rival !== undefined)
      throw new ViolinError(
        'refused',
        `${rival} is served on port ${settings.listen.port} with another certificate`,
        `name the same one or another port, or run \`violin class serve ${rival} --stop\``
      )
    // The former server of this class can occupy the port.
    for (const [key, { port }] of this.#servers)
      if (port === settings.listen.port && !running.some(({ its }) => serverKeyOf(its) === key))
        await this.#stop(key)
    return this.#start(settings)
  }

  /** Returns the settings with the port that the server got. */
  async #start(wanted: PageSettings): Promise<PageSettings> {
    const server = await startPageServer(this.#dir, wanted, this.#closing.signal)
    const settings = withPort(wanted, server.port)
    const key = serverKeyOf(settings)
    this.#servers.set(key, server)
    this.#loop.succeeded(key)
    void this.#watch(key, server)
    return settings
  }

  async #watch(key: string, server: PageServer): Promise<void> {
    const reason = await server.exited
    if (this.#servers.get(key) !== server) return
    this.#servers.delete(key)
    this.#failed(key, reason)
  }

  async #stop(key: string): Promise<void> {
    const server = this.#servers.get(key)
    this.#servers.delete(key)
    await server?.stop()
  }

  #failed(key: string, error: unknown): void {
    if (this.#loop.isClosed) return
    this.#loop.setFailure(key, errorData(error).message)
    this.#loop.retryLater(key)
  }
}
