/** Reads a scenario for each of its runs, and collects the files that repeat the run. */
import { basename, dirname, isAbsolute, join, resolve } from 'node:path'
import type { Host } from '#client/base/host.ts'
import { reportFileNote } from '#client/input/file-notes.ts'
import {
  type FileListener,
  openComposeFile,
  readBeside,
  readTopologyAndFiles
} from '#client/input/topology-file.ts'
import { type ConfirmOutside, UsedFiles } from '#client/input/used-files.ts'
import { decodeText } from '#core/base/text-file.ts'
import { isEnvFile } from '#core/files/env-files.ts'
import type { ParseOptions } from '#topology/parse.ts'
import type { Run } from '#topology/scenario/matrix.ts'
import { parseScenario, type Scenario, topologyPathOf } from '#topology/scenario/scenario.ts'
import { type ComposeTopology, readComposeTopology } from './compose-topology.ts'
import { Inputs } from './inputs.ts'

export type Settings = Pick<ParseOptions, 'variables' | 'driver'>

export interface ScenarioFiles {
  readonly run: Run
  readonly scenario: Scenario
  readonly inputs: Inputs
}

/** Adds the variables of a run. */
export function withRun(settings: Settings, { variables }: Run): Settings {
  return { ...settings, variables: new Map([...(settings.variables ?? []), ...variables]) }
}

export class ScenarioReader {
  /** The files of all readings, except those of a Compose project, which asks for its own. */
  readonly used: UsedFiles
  readonly #host: Host
  readonly #path: string
  readonly #settings: Settings
  readonly #confirmOutside: ConfirmOutside
  /** By their variables, because each reading builds images. */
  readonly #projects = new Map<string, Promise<ComposeTopology>>()

  constructor(host: Host, path: string, settings: Settings, confirmOutside: ConfirmOutside) {
    this.used = new UsedFiles(dirname(path))
    this.#host = host
    this.#path = path
    this.#settings = settings
    this.#confirmOutside = confirmOutside
  }

  /** `data` is the content of the scenario. Throws ViolinError. */
  async read(data: Uint8Array, run: Run): Promise<ScenarioFiles> {
    const path = this.#path
    const base = dirname(path)
    const { used } = this
    const text = decodeText(data, path)
    const settings = withRun(this.#settings, run)
    const inputs = new Inputs(path, data)
    const listener: FileListener = {
      used,
      onFile: (file, content) => inputs.add(file, content),
      onTarget: (file, inside) => {
        if (isEnvFile(basename(inside))) inputs.omit(file)
      }
    }
    const pathOf = (local: string): string => (isAbsolute(local) ? local : join(base, local))
    const named = topologyPathOf(text, path)
    const project = named === null ? null : await this.#readProject(pathOf(named), settings, inputs)
    const scenario = parseScenario(text, {
      file: path,
      onNote: reportFileNote,
      repetition: run.repetition,
      ...(settings.variables && { variables: settings.variables }),
      readFile: (local, maxBytes) => {
        const file = readBeside(base, used).readFile(local, maxBytes)
        inputs.add(resolve(base, local), file.data)
        return file
      },
      readTopology: (local, variables) =>
        project ?? readTopologyAndFiles(pathOf(local), { ...settings, variables }, listener)
    })
    const env = { REPETITION: String(run.repetition), ...scenario.env }
    return { run, scenario: { ...scenario, env }, inputs }
  }

  /** Returns null unless the file is a Compose file. */
  async #readProject(path: string, settings: Settings, inputs: Inputs): Promise<ComposeTopology | null> {
    if (openComposeFile(path) === null) return null
    this.used.add(path)
    await this.used.permit(basename(this.#path), this.#confirmOutside)
    const project = await this.#projects.getOrInsertComputed(
      JSON.stringify([...(settings.variables ?? [])]),
      () => readComposeTopology(this.#host, path, settings, this.#confirmOutside)
    )
    for (const [file, content] of project.files) inputs.add(file, content)
    for (const context of project.contexts) inputs.omit(context)
    return project
  }
}
