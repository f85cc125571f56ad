/** Defines the command line; each command has a file in `verbs/`. */
import {
  type Application,
  buildApplication,
  buildRouteMap,
  type Command,
  type RouteMap,
  text_en
} from '@stricli/core'
import type { Context } from './base/context.ts'
import { usageErrorText } from './base/usage-errors.ts'
import { version } from '#client/base/version.ts'

type Verb = Command<Context> | RouteMap<Context>

/** Every verb, in the order of the help text. Each is loaded only when it is needed, so that commands start quickly. */
const verbs: Readonly<Record<string, () => Promise<Verb>>> = {
  up: async () => (await import('./verbs/up.ts')).up,
  down: async () => (await import('./verbs/down.ts')).down,
  status: async () => (await import('./verbs/status.ts')).status,
  logs: async () => (await import('./verbs/logs.ts')).logs,
  settings: async () => (await import('./verbs/settings.ts')).settings,
  init: async () => (await import('./verbs/init.ts')).init,
  join: async () => (await import('./verbs/join.ts')).join,
  daemon: async () => (await import('./verbs/daemon.ts')).daemon,
  invite: async () => (await import('./verbs/invite.ts')).invite,
  hosts: async () => (await import('./verbs/hosts.ts')).hosts,
  ping: async () => (await import('./verbs/ping.ts')).ping,
  admin: async () => (await import('./verbs/admin.ts')).admin,
  revoke: async () => (await import('./verbs/revoke.ts')).revoke,
  refuse: async () => (await import('./verbs/refuse.ts')).refuse,
  backup: async () => (await import('./verbs/backup.ts')).backup,
  restore: async () => (await import('./verbs/backup.ts')).restore,
  drain: async () => (await import('./verbs/drain.ts')).drain,
  leave: async () => (await import('./verbs/leave.ts')).leave,
  rename: async () => (await import('./verbs/rename.ts')).rename,
  rejoin: async () => (await import('./verbs/rejoin.ts')).rejoin,
  doctor: async () => (await import('./verbs/doctor.ts')).doctor,
  bugreport: async () => (await import('./verbs/bugreport.ts')).bugreport,
  network: async () => (await import('./verbs/network.ts')).network,
  apply: async () => (await import('./verbs/apply.ts')).apply,
  plan: async () => (await import('./verbs/plan.ts')).plan,
  import: async () => (await import('./verbs/import.ts')).importVerb,
  list: async () => (await import('./verbs/list.ts')).list,
  show: async () => (await import('./verbs/show.ts')).show,
  top: async () => (await import('./verbs/top.ts')).top,
  ui: async () => (await import('./verbs/ui.ts')).ui,
  graph: async () => (await import('./verbs/graph.ts')).graph,
  wait: async () => (await import('./verbs/wait.ts')).wait,
  upgrade: async () => (await import('./verbs/upgrade.ts')).upgrade,
  exec: async () => (await import('./verbs/exec.ts')).exec,
  'one-off': async () => (await import('./verbs/one-off.ts')).oneOff,
  console: async () => (await import('./verbs/console.ts')).consoleVerb,
  cp: async () => (await import('./verbs/cp.ts')).cp,
  trace: async () => (await import('./verbs/trace.ts')).trace,
  check: async () => (await import('./verbs/check.ts')).check,
  capture: async () => (await import('./verbs/capture.ts')).capture,
  migrate: async () => (await import('./verbs/migrate.ts')).migrate,
  jetway: async () => (await import('./verbs/jetway.ts')).jetway,
  share: async () => (await import('./verbs/share.ts')).share,
  offer: async () => (await import('./verbs/offer.ts')).offer,
  attach: async () => (await import('./verbs/attach.ts')).attach,
  detach: async () => (await import('./verbs/attach.ts')).detach,
  stop: async () => (await import('./verbs/power.ts')).stop,
  start: async () => (await import('./verbs/power.ts')).start,
  restart: async () => (await import('./verbs/power.ts')).restart,
  reset: async () => (await import('./verbs/power.ts')).reset,
  checkpoint: async () => (await import('./verbs/checkpoint.ts')).checkpoint,
  rollback: async () => (await import('./verbs/checkpoint.ts')).rollback,
  link: async () => (await import('./verbs/link.ts')).link,
  fault: async () => (await import('./verbs/fault.ts')).fault,
  events: async () => (await import('./verbs/events.ts')).events,
  image: async () => (await import('./verbs/image.ts')).image,
  kernel: async () => (await import('./verbs/kernel.ts')).kernel,
  run: async () => (await import('./verbs/run.ts')).run,
  class: async () => (await import('./verbs/class.ts')).classVerb,
  save: async () => (await import('./verbs/save.ts')).save,
  nic: async () => (await import('./verbs/nic.ts')).nic,
  delete: async () => (await import('./verbs/delete.ts')).deleteVerb,
  volumes: async () => (await import('./verbs/volumes.ts')).volumes,
  trash: async () => (await import('./verbs/trash.ts')).trash,
  bridge: async () => (await import('./verbs/bridge.ts')).bridge,
  demo: async () => (await import('./verbs/demo.ts')).demo,
  lab: async () => (await import('./verbs/demo.ts')).lab
}

/** Returns the text of `--version`. It needs the formats of records, which most verbs do not load. */
export async function describeVersion(): Promise<string> {
  const { describeBuild } = await import('./base/build.ts')
  return `${version}\n${describeBuild()}`
}

/** Loads the verbs with these names. */
export async function loadVerbs(
  names: readonly string[] = Object.keys(verbs)
): Promise<Record<string, Verb>> {
  const loaded: Record<string, Verb> = {}
  for (const [name, load] of Object.entries(verbs)) if (names.includes(name)) loaded[name] = await load()
  return loaded
}

/**
 * Builds the command line: only `verb` if that is one, else all of it. `onError` reports an error of a command and returns
 * the exit status.
 */
export async function buildApp(
  onError: (error: unknown) => number,
  verb = ''
): Promise<Application<Context>> {
  const isWhole = !Object.hasOwn(verbs, verb)
  const root = buildRouteMap({
    routes: await loadVerbs(isWhole ? undefined : [verb]),
    docs: {
      brief: 'Virtual internetworks on a mesh of ordinary hosts',
      fullDescription:
        "Every command also takes --dir DIR (the host's folder; else $VIOLIN_DIR) and --debug (print stack traces)."
    }
  })
  return buildApplication(root, {
    name: 'violin',
    versionInfo: { currentVersion: isWhole ? await describeVersion() : '' },
    scanner: { caseStyle: 'allow-kebab-for-camel', allowArgumentEscapeSequence: true },
    documentation: {
      caseStyle: 'convert-camel-to-kebab',
      useAliasInUsageLine: false,
      disableAnsiColor: true
    },
    determineExitCode: onError,
    localization: {
      text: {
        ...text_en,
        briefs: {
          ...text_en.briefs,
          help: 'Print this help',
          argumentEscapeSequence: 'End of the flags'
        },
        noCommandRegisteredForInput: ({ input }) => `no command \`${input}\``,
        exceptionWhileParsingArguments: usageErrorText,
        exceptionWhileRunningCommand: () => '',
        commandErrorResult: () => ''
      }
    }
  })
}
