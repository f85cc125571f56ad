/** Asks the hosts of a VIOLIN what a change would do there, with one request to each host. */
import { sentenceOf } from '#core/base/diagnosis.ts'
import { ViolinError } from '#core/base/errors.ts'
import type { HostId } from '#core/base/ids.ts'
import { evictionNotice } from '#core/files/trash.ts'
import { expectedEntities } from '#core/layout/doors.ts'
import { isOperatorsDoor } from '#core/layout/limits.ts'
import { type Change, startedBy, withoutTrash } from '#core/plan/plan.ts'
import type { ViolinView } from '#core/records/view.ts'
import { expectedRunner } from '#core/run/claims.ts'
import { namedHosts } from '#core/run/reconcile.ts'
import { needsMemoryGroup, unlimitedMemoryWarnings } from '#core/run/unlimited-memory.ts'
import { isNamespace } from '#core/spec/drivers.ts'
import type { Spec, SpecEntity } from '#core/spec/spec.ts'
import { requestTimeout } from '#mesh/limits/request-timeout.ts'
import { type GivenUp, givenUpBy } from '../../files/given-up-files.ts'
import type { Images } from '../../images/images.ts'
import type { HostParts } from '../../peers/host-parts.ts'
import { assertUpgraded, upgradeProblem } from '../../peers/older-host.ts'
import { displacementWarnings, entityQuestions, followRefusals, type Refusal } from './entities.ts'
import { findKernelUsers, gapWarnings, settingWarnings } from './kernels.ts'
import {
  type Answers,
  dryRunProtocol,
  type Part,
  partTimeoutsMs,
  type Question,
  type Questions
} from './protocol.ts'
import type { DryRunServer } from './server.ts'
import { assertSpace, newFilesByHost } from './space.ts'
import {
  deletedFiles,
  deletionWarnings,
  type FilesByHost,
  machinesOf,
  trashQuestions,
  uncertainFiles,
  withoutFormerCopies
} from './trash.ts'

/** Time for an answer, in addition to that of its slowest part. */
const answerTimeoutMs = 1_500

interface Parts extends HostParts<'host' | 'records' | 'mesh' | 'peers'> {
  readonly server: DryRunServer
  readonly images: Pick<Images, 'topologyFiles'>
}

export interface PlannedVersion {
  readonly existing: ViolinView | null
  readonly spec: Spec
  /** The specification with the files of its entities. */
  readonly loaded: Spec
  readonly changes: readonly Change[]
}

export interface Forecast {
  readonly refusal: Refusal | null
  /** The warnings of machines of other VIOLINs that stop. */
  readonly displaced: readonly string[]
  /** The warnings of kernels and of the trash. */
  readonly warnings: readonly string[]
  /** The planned changes, which promise the trash only where it has room. */
  readonly changes: readonly Change[]
}

/** The warnings of files that the trash cannot keep. */
interface Deletions {
  readonly deleted: readonly string[]
  /** Only those of files that have no other copy. */
  readonly lost: readonly string[]
}

/** Gets the present specification with the files of its entities. */
type FindGivenUp = (spec: Spec) => GivenUp

export class DryRuns {
  readonly #parts: Parts
  readonly #nameOf = (host: HostId): string => this.#parts.peers.nameOf(host)

  constructor(parts: Parts) {
    this.#parts = parts
  }

  /** Throws ViolinError `disk-full` if a machine would stop, and then lack the space to start. */
  async ofVersion(
    { existing, spec, loaded, changes }: PlannedVersion,
    labFolder?: string
  ): Promise<Forecast> {
    const hostOf = hostsOf(existing)
    const started = startedBy(changes)
    const starts = ({ name }: SpecEntity): boolean => started.has(name)
    const planned = Map.groupBy(expectedEntities(spec), hostOf)
    const kernelUsers = await findKernelUsers(loaded.entities, hostOf, labFolder)
    const namespaces = loaded.entities.filter((entity) => isNamespace(entity) && starts(entity))
    const givenUp =
      existing === null
        ? new Map()
        : this.#givenUp(existing, (present) => givenUpBy(present, loaded, existing.runs))
    const former = existing && this.#parts.images.topologyFiles.specOf(existing)
    const newFiles = newFilesByHost(former, loaded, changes, hostOf)
    const answers = await this.#ask(
      existing,
      entityQuestions(planned),
      trashQuestions(givenUp),
      new Map(newFiles.keys().map((host) => [host, { space: true }])),
      new Map(kernelUsers.map(({ id }) => [id, { kernelGaps: true }])),
      new Map(namespaces.map((entity) => [hostOf(entity), { kernelSettings: true }])),
      memoryQuestions(planned)
    )
    assertSpace(newFiles, answers, this.#parts.host.identity.id, this.#nameOf)
    const last = await followRefusals(planned, answers, (questions, byHost) =>
      this.#ask(existing, questions, memoryQuestions(byHost))
    )
    const deleted = machinesOf(deletedFiles(givenUp, answers))
    const uncertain = existing === null ? [] : machinesOf(uncertainFiles(existing, givenUp, answers))
    return {
      refusal: last.refusal,
      displaced: this.#displaced(hostsWith(last.byHost, starts), last.answers),
      warnings: [
        ...gapWarnings(kernelUsers, answers, this.#nameOf),
        ...settingWarnings(answers, this.#nameOf),
        ...[...last.byHost].flatMap(([host, entities]) =>
          unlimitedMemoryWarnings(
            this.#nameOf(host),
            last.answers.get(host)?.memoryLimits?.gap ?? null,
            entities
          )
        ),
        ...(existing === null ? [] : this.#deletions(existing, givenUp, answers).deleted)
      ],
      changes: withoutTrash(changes, deleted, uncertain)
    }
  }

  /** Returns why the hosts of an entity would all refuse it; null: they would not. */
  async ofEntity(violin: ViolinView | null, entity: SpecEntity): Promise<Refusal | null> {
    const planned = Map.groupBy(expectedEntities({ entities: [entity] }), hostsOf(violin))
    const ask = (questions: Questions): Promise<Answers> => this.#ask(violin, questions)
    return (await followRefusals(planned, await ask(entityQuestions(planned)), ask)).refusal
  }

  /** Returns the warnings for the start of some machines: on their own hosts, or on the target of a move. */
  async ofStart(
    violin: ViolinView,
    names: readonly string[],
    move?: { readonly to: HostId; readonly findGivenUp: FindGivenUp }
  ): Promise<Deletions & { displaced: string[] }> {
    const entities = violin.spec?.entities ?? []
    const expected = new Set(expectedEntities({ entities }))
    const starts = ({ name }: SpecEntity): boolean => names.includes(name)
    const hostOf = hostsOf(violin)
    const byHost = Map.groupBy(
      entities.filter((entity) => starts(entity) || expected.has(entity)),
      (entity) => (move !== undefined && starts(entity) ? move.to : hostOf(entity))
    )
    const hosts = hostsWith(byHost, starts)
    const planned = new Map([...byHost].filter(([host]) => hosts.includes(host)))
    const givenUp = move === undefined ? new Map() : this.#givenUp(violin, move.findGivenUp)
    const answers = await this.#ask(violin, entityQuestions(planned), trashQuestions(givenUp))
    return { displaced: this.#displaced(hosts, answers), ...this.#deletions(violin, givenUp, answers) }
  }

  /** Returns the warnings for a change that only gives up files. */
  async ofRemoval(violin: ViolinView, findGivenUp: FindGivenUp): Promise<Deletions> {
    const givenUp = this.#givenUp(violin, findGivenUp)
    return this.#deletions(violin, givenUp, await this.#ask(violin, trashQuestions(givenUp)))
  }

  /** Returns warnings. Throws ViolinError `refused` if a reachable host would stop its part because of a further owner. */
  async ofOwner(violin: ViolinView, owner: HostId): Promise<string[]> {
    const { peers, records } = this.#parts
    const spec = violin.spec as Spec
    const hosts = namedHosts(spec)
    await peers.connectNamed(hosts)
    const answers = await this.#ask(violin, new Map(hosts.map((host) => [host, { owner }])))
    const who = this.#nameOf(owner)
    const subject = `whether it permits ${who} as an owner of ${violin.name}`
    return hosts.flatMap((host) => {
      const refusal = answers.get(host)?.owner?.refusal
      const where = this.#nameOf(host)
      if (typeof refusal === 'string')
        throw new ViolinError(
          'refused',
          `with ${who} as an owner, ${where} would stop a part of ${violin.name}: ${refusal}`,
          `permit ${who} on ${where} (docs/guides/sharing.md), or give it the role operator`
        )
      if (refusal === null || host === owner || !this.#isReachable(host)) return []
      // Machines could lose their files. A member of a private network has none.
      if (spec.entities.some((entity) => entity.hosts.includes(host) && !isOperatorsDoor(entity)))
        assertUpgraded(records, host, `cannot report ${subject}`)
      return this.#unanswered(host, subject)
    })
  }

  /** Sends each host its parts of all the questions at once. */
  async #ask(violin: ViolinView | null, ...all: readonly Questions[]): Promise<Answers> {
    const { host: own, mesh, records, server } = this.#parts
    const merged = new Map<HostId, Pick<Question, Part>>()
    for (const [host, parts] of all.flatMap((questions) => [...questions]))
      merged.set(host, { ...merged.get(host), ...parts })
    const answers = Array.from(merged, async ([host, parts]) => {
      const question = { violin: violin?.id ?? null, ...parts }
      if (host === own.identity.id) return [[host, await server.answer(question, host)] as const]
      if (upgradeProblem(records, host, 'has no dry run') !== null) return []
      const slowestMs = Math.max(0, ...Object.keys(parts).map((part) => partTimeoutsMs[part as Part]))
      const signal = requestTimeout(mesh, host, answerTimeoutMs + slowestMs)
      const answer = await dryRunProtocol.ask(mesh, host, question, signal).catch(() => null)
      return answer === null ? [] : [[host, answer] as const]
    })
    return new Map((await Promise.all(answers)).flat())
  }

  #givenUp(violin: ViolinView, findGivenUp: FindGivenUp): FilesByHost {
    const spec = this.#parts.images.topologyFiles.specOf(violin)
    if (spec === null) return new Map()
    const givenUpOn = findGivenUp(spec)
    const hosts = namedHosts(spec).filter((host) => this.#isReachable(host))
    return new Map(
      hosts.map((host) => [host, givenUpOn(host)] as const).filter(([, files]) => files.length > 0)
    )
  }

  /** `starting`: the hosts that start entities. */
  #displaced(starting: readonly HostId[], answers: Answers): string[] {
    const silent = starting.filter((host) => !answers.has(host) && this.#isReachable(host))
    return [
      ...displacementWarnings(answers, this.#nameOf),
      ...silent.flatMap((host) =>
        this.#unanswered(host, 'which machines it would refuse, or stop to make room')
      )
    ]
  }

  #deletions(violin: ViolinView, givenUp: FilesByHost, answers: Answers): Deletions {
    const silent = [...uncertainFiles(violin, givenUp, answers).keys()]
    const files = deletedFiles(givenUp, answers)
    return {
      deleted: [
        ...deletionWarnings(violin, files, answers, this.#nameOf),
        ...silent.map((host) => this.#unanswered(host, `whether files of ${violin.name} ${evictionNotice}`))
      ],
      lost: deletionWarnings(violin, withoutFormerCopies(files), answers, this.#nameOf)
    }
  }

  #unanswered(host: HostId, subject: string): string {
    const problem = upgradeProblem(this.#parts.records, host, `cannot report ${subject}`)
    return problem === null
      ? `${this.#nameOf(host)} did not report ${subject}; see \`violin hosts\``
      : sentenceOf(problem)
  }

  /** Commands report the other hosts as unreachable when they distribute the change. */
  #isReachable(host: HostId): boolean {
    return host === this.#parts.host.identity.id || this.#parts.mesh.isMember(host)
  }
}

/** Returns a function that finds the host that runs an entity, or will start it. */
function hostsOf(violin: ViolinView | null): (entity: SpecEntity) => HostId {
  return (entity) => expectedRunner(violin?.runs ?? new Map(), entity) as HostId
}

function memoryQuestions(byHost: ReadonlyMap<HostId, readonly SpecEntity[]>): Questions {
  return new Map(hostsWith(byHost, needsMemoryGroup).map((host) => [host, { memoryLimits: true }]))
}

function hostsWith(
  byHost: ReadonlyMap<HostId, readonly SpecEntity[]>,
  isWanted: (entity: SpecEntity) => boolean
): HostId[] {
  return [...byHost].flatMap(([host, entities]) => (entities.some(isWanted) ? host : []))
}
