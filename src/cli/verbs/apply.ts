import type { Plan, Progress, ShowEntity } from '#api/results.ts'
import { findOtherLab, type PlanRequest, prepareApply } from '#client/lifecycle/source.ts'
import { ViolinError } from '#core/base/errors.ts'
import { deletionNotice } from '#core/plan/plan.ts'
import { listFirst } from '#core/base/list-first.ts'
import { printable } from '#core/base/printable.ts'
import { isMachine, isNamespace } from '#core/spec/drivers.ts'
import type { Topology } from '#core/spec/spec.ts'
import { report, reportLine, reportParagraph } from '#terminal/print.ts'
import { type Command, type CommandDocs, defineCommand, type FlagsOf } from '../base/command.ts'
import { confirm, type Context } from '../base/context.ts'
import { noticeOnInterrupt } from '../base/interruption.ts'
import { formatPlan } from '#client/base/plan-text.ts'
import { showProgress } from '#client/base/progress.ts'
import {
  jsonFlag,
  labRootFlag,
  localFlag,
  pullFlag,
  topologyFlags,
  updateFlag,
  violinNameFlag,
  yesFlag
} from '../base/flags.ts'
import { lifecycleOf } from '../base/lifecycle.ts'
import { briefProgress } from '../host/brief-progress.ts'
import { confirmPorts, outsideQuestion, writesQuestion } from '../host/confirm-access.ts'
import { canAsk } from '../base/questions.ts'
import { parseDuration } from '#client/base/duration.ts'
import {
  composeFlags,
  projectSettings,
  recreateFlag,
  sourceArguments,
  sourceUsage,
  splitSource
} from '../base/compose-flags.ts'

/** Machines that an error names. */
const maxNamed = 5

const applyFlags = {
  wait: { kind: 'boolean', default: true, brief: 'Wait until all machines run' },
  timeout: {
    kind: 'parsed',
    parse: parseDuration,
    optional: true,
    placeholder: 'TIME',
    brief: 'Longest time to wait (default: 120s, besides jobs and health checks of Compose)'
  },
  ...updateFlag,
  ...pullFlag,
  ...topologyFlags,
  ...composeFlags,
  ...recreateFlag,
  ...localFlag,
  ...violinNameFlag,
  ...labRootFlag,
  ...yesFlag,
  ...jsonFlag
} as const

/** The steps by which `up` differs from `apply`. */
interface ExtraSteps {
  setUp(context: Context): Promise<void>
  printSummary(context: Context, topology: Topology): Promise<void>
}

export const apply: Command = applyCommand({
  brief: 'Create or change a VIOLIN to match a topology file',
  fullDescription:
    'Create or change a VIOLIN to match a topology file. FILE can also be a Compose file, or a lab of another tool: a Kathará folder, a containerlab file (*.clab.yml), a GNS3 project, a CORE scenario, a GraphML file, or a folder with one of them.'
})

export function applyCommand(docs: CommandDocs, extra?: ExtraSteps): Command {
  return defineCommand({
    docs: { ...docs, customUsage: [sourceUsage] },
    flags: applyFlags,
    positional: sourceArguments,
    async func(flags, ...words) {
      const topology = await applyFile(this, flags, words, extra && (() => extra.setUp(this)))
      if (flags.json !== true) await extra?.printSummary(this, topology)
    }
  })
}

/**
 * Applies a file, and returns its topology. With `setUp`, calls that once before it needs the daemon, builds
 * missing images, and shortens long output. A mistake in the file is reported first. Throws ViolinError.
 */
async function applyFile(
  context: Context,
  {
    wait,
    timeout,
    pull,
    update,
    yes = false,
    json = false,
    name,
    labRoot,
    local,
    ...settings
  }: FlagsOf<typeof applyFlags>,
  words: readonly string[],
  setUp?: () => Promise<void>
): Promise<Topology> {
  const { file, services } = splitSource(words)
  let settingUp: Promise<void> | undefined
  const asking = { dir: context.dir, source: file, yes, json }
  const prepared = await prepareApply(context, file, {
    pull,
    json,
    name,
    labRoot,
    local,
    update,
    timeoutMs: timeout,
    follow: (rows) => showProgress(rows, json, ''),
    ...projectSettings(settings, services),
    confirmOutside: outsideQuestion(asking),
    confirmWrites: writesQuestion(asking),
    ...(setUp === undefined ? { buildImage: undefined } : { setUp: () => (settingUp ??= setUp()) })
  })
  const { request } = prepared
  const { topology } = request
  await confirmPorts(asking, topology)
  if (!yes) await confirmOtherLab(context, request)
  if (!yes && process.stdin.isTTY) {
    const plan = await context.service.plan(request)
    if (canAsk({ json })) await confirmEffectsOnOthers(plan)
    await confirmLosses(context, plan)
  }
  using _notice = noticeOnInterrupt(
    `stopped waiting; if its plan was accepted, ${topology.name} continues to start`,
    `watch it: violin wait ${topology.name}; remove it: violin down ${topology.name}`
  )
  const applying = await prepared.apply(lifecycleOf(context), wait, timeout)
  const rows = withKernelWarning(applying, topology)
  await showProgress(
    setUp === undefined || json ? rows : briefProgress(rows),
    json,
    `applying ${topology.name}`
  )
  return topology
}

/** Adds a warning to a plan that adds entities in the kernel of their hosts. */
async function* withKernelWarning(
  rows: AsyncIterable<Progress>,
  { entities }: Topology
): AsyncGenerator<Progress> {
  const shared = new Set(entities.flatMap((entity) => (isNamespace(entity) ? [entity.name] : [])))
  const text =
    'machines with `driver: netns` share the kernel of their hosts: run untrusted programs with `driver: uml`'
  for await (const row of rows) {
    yield row
    if (
      row.kind === 'plan' &&
      row.plan.steps.some(({ kind, what, name }) => kind === 'add' && what === 'entity' && shared.has(name))
    )
      yield { kind: 'warning', text }
  }
}

/**
 * Asks before a lab replaces another VIOLIN of its name. Without a terminal, it only warns of a lab from another folder that
 * has one of these machines, because CI checks a lab out anew for each run. Throws ViolinError `refused` for any other
 * VIOLIN, and if kept files would go to the trash.
 */
export async function confirmOtherLab({ service }: Context, request: PlanRequest): Promise<void> {
  const clash = await findOtherLab(service, request)
  if (clash === null) return
  const { text, plan } = clash
  if (process.stdin.isTTY) return confirm(`${text}; --name NAME runs both. Replace it?`, false)
  const remedy = 'run both with --name NAME, or replace it with --yes'
  const deleted = plan.steps.filter(({ keptFiles }) => keptFiles === 'deleted').map(({ name }) => name)
  if (deleted.length > 0)
    throw new ViolinError(
      'refused',
      `${text}, and the kept files of ${listFirst(deleted, maxNamed)} would ${plan.steps.some(({ why }) => why.includes(deletionNotice)) ? 'be deleted' : 'go to the trash'}`,
      remedy
    )
  const sharesEntity = plan.steps.some(
    ({ what, kind }) => what === 'entity' && kind !== 'add' && kind !== 'remove'
  )
  if (plan.replacesLab === undefined || !sharesEntity) throw new ViolinError('refused', text, remedy)
  reportLine(printable(`warning: ${text}, and is replaced; --name NAME runs both`))
}

async function confirmEffectsOnOthers({ unchosen = [], displaced = [] }: Plan): Promise<void> {
  const warnings = [...displaced, ...unchosen]
  if (warnings.length === 0) return
  for (const text of warnings) reportParagraph(text)
  await confirm('Continue?', false)
}

/** States of an entity that has files and processes. */
const hasProcesses: ReadonlySet<ShowEntity['state']> = new Set(['booting', 'running', 'unreachable'])

/**
 * Asks for confirmation if the change removes or restarts running entities, because their files and processes are lost.
 */
async function confirmLosses({ service }: Context, plan: Plan): Promise<void> {
  const stopping = plan.steps.filter(
    ({ kind, what, keptFiles }) =>
      what === 'entity' && (keptFiles ?? 'deleted') === 'deleted' && (kind === 'remove' || kind === 'restart')
  )
  if (stopping.length === 0) return
  const { entities } = await service.show({ name: plan.name, here: true })
  const losses = stopping.filter(
    ({ name, keptFiles }) =>
      keptFiles === 'deleted' ||
      entities.some((one) => one.name === name && isMachine(one) && hasProcesses.has(one.state))
  )
  if (losses.length === 0) return
  report(formatPlan(plan, process.stderr))
  const names = losses.map(({ kind, name }) => `${kind} ${name}`).join(', ')
  await confirm(`${names}: their files and processes will be lost. Continue?`, false)
}
