/** The client of one host's daemon. */
import type { Service } from '#api/contract.ts'
import { methods } from '#api/methods.ts'
import type { EventRow, ListRow, Plan } from '#api/results.ts'
import { type Host, hostDir, serviceOf } from '#client/base/host.ts'
import type { Problem } from '#core/status/problems/problem.ts'
import { type ExperimentOptions, type ExperimentResult, runScenarioFile } from '#experiment/scenario-file.ts'
import {
  type ApplyOptions,
  applyOptions,
  applySource,
  outsideRule,
  type PlanOptions,
  planOptions,
  planSource,
  type TopologySource
} from './apply.ts'
import { checkArguments, checkMethods, type OptionTypes, type Signatures } from './arguments.ts'
import { variablesOf } from './objects.ts'
import { Resources, type Subscription } from './resources.ts'
import { Violin } from './violin.ts'

export interface ConnectOptions {
  /** Folder of the host (default: `$VIOLIN_DIR`, else that of this user's host). */
  readonly dir?: string
}

/** Connects to the daemon of a host. Throws ViolinError `not-running` or `needs-root`. */
export async function connect(...args: [options?: ConnectOptions]): Promise<Client> {
  checkArguments('connect', args, [{ dir: 'string' } satisfies OptionTypes<ConnectOptions>])
  const folder = hostDir(args[0]?.dir ?? process.env['VIOLIN_DIR'])
  const client = new Client(serviceOf(folder), folder)
  await client.api.about({})
  return client
}

/** A client of a daemon. It survives a restart of the daemon. Its methods throw ViolinError. */
export class Client implements AsyncDisposable {
  /** All methods of the daemon's API, such as `api.hosts({})` or `api.invite(…)`. */
  readonly api: Service
  /** Folder of the host. */
  readonly dir: string
  readonly #host: Host
  readonly #resources = new Resources()
  /** Ids of the VIOLINs that this client created. */
  readonly #created = new Set<string>()

  constructor(api: Service, dir: string, isTemporary: boolean = false) {
    this.api = checkedApi(api)
    this.dir = dir
    this.#host = { service: this.api, dir, isTemporary }
  }

  /** Creates or changes a VIOLIN, and waits until it runs. One that fails to start remains, for its logs. */
  async apply(source: TopologySource, options: ApplyOptions = {}): Promise<Violin> {
    const { name, isCreated } = await applySource(this.#host, source, options)
    const { id } = await this.api.show({ name, here: true })
    if (isCreated) this.#created.add(id)
    return this.#violin(name, id)
  }

  /** Returns what `apply` would change. */
  plan(source: TopologySource, options: PlanOptions = {}): Promise<Plan> {
    return planSource(this.#host, source, options)
  }

  /** Runs an experiment, as `violin run`. It prints its steps on standard error. A failed step is in the result. */
  run(
    scenario: string,
    options: ExperimentOptions & Pick<ApplyOptions, 'variables' | 'driver' | 'allowOutside'> = {}
  ): Promise<ExperimentResult> {
    const { variables, driver } = options
    const settings = { variables: variablesOf(variables), ...(driver === undefined ? {} : { driver }) }
    return runScenarioFile(this.#host, scenario, settings, options, outsideRule(options))
  }

  /** Returns an existing VIOLIN, by name, id or name@owner. */
  violin(name: string): Violin {
    return this.#violin(name, name)
  }

  /** Lists the VIOLINs that this host knows. */
  list(): Promise<readonly ListRow[]> {
    return this.api.list({})
  }

  /** Lists what needs attention on this host, in its mesh and in its VIOLINs. */
  async problems(): Promise<readonly Problem[]> {
    return (await this.api.problems({})).problems
  }

  /** Returns the stored events of this host, and with `follow` also later ones. */
  events({ follow = false }: { readonly follow?: boolean } = {}): Subscription<EventRow> {
    return this.#resources.subscribe(this.api.events({ follow })[Symbol.asyncIterator](), (row) => [row])
  }

  /** Ends the processes, captures and subscriptions that this client started. VIOLINs keep running. */
  close(): Promise<void> {
    return this.#resources.close()
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  #violin(name: string, id: string): Violin {
    return new Violin(this.api, name, this.#resources, id, this.dir, this.#created)
  }
}

checkMethods(
  Client.prototype,
  {
    apply: ['topology', applyOptions],
    plan: ['topology', planOptions],
    run: [
      'file',
      {
        output: 'string',
        junit: 'string',
        keep: 'boolean',
        force: 'boolean',
        shrink: 'boolean',
        timeoutMs: 'number',
        signal: 'object',
        variables: 'object',
        driver: 'string',
        allowOutside: 'boolean'
      }
    ],
    violin: ['name'],
    list: [],
    problems: [],
    events: [{ follow: 'boolean' }],
    close: []
  },
  ['violin', 'events']
)

/** Returns a service whose methods reject extra arguments. The daemon checks the fields of a request. */
function checkedApi(api: Service): Service {
  const streams = Object.entries(methods).flatMap(([name, kind]) => (kind === 'stream' ? [name] : []))
  const signatures = [...Object.keys(methods), 'session'].map((name) => [
    name,
    streams.includes(name) || name === 'session' ? ['request'] : ['request', 'signal']
  ])
  return checkMethods({ ...api }, Object.fromEntries(signatures) as Signatures<Service>, streams)
}
