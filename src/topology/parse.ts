/**
 * Reads and checks a topology file. Every error has one line with its place in the file, and is found before the
 * daemon gets a request.
 */
import { fromFields } from '#core/base/fields.ts'
import { sizeProblem, sizeRemedy } from '#core/records/least-size.ts'
import type { MachineDriver } from '#core/spec/drivers.ts'
import { tinyImage } from '#core/spec/image.ts'
import { imageNameOf } from '#core/spec/image-reference.ts'
import { closestMatch } from '#core/base/suggest.ts'
import type { Topology, TopologyLan } from '#core/spec/spec.ts'
import { readDelays } from './delays.ts'
import { type LanWords, lanWords, violinWords } from '#core/spec/words.ts'
import { checkAddresses, checkGateways, withoutPrefixes } from './addresses.ts'
import { readChecks } from './checks/read.ts'
import { checkCables, expandLinks } from './links/cables.ts'
import { type PlacedEntity, readEntities } from './entities.ts'
import { type FileAccess, LocalFiles } from './files.ts'
import { openSource } from './include.ts'
import { inputsOf, type MachineInput } from './input.ts'
import { checkBridges, checkPorts, expandPorts, readJetways } from './jetways.ts'
import { checkName, reserveName } from './names.ts'
import { checkNat, checkNetworking } from './check-networking.ts'
import { checkNetworks, readServices } from './networking.ts'
import { checkExpandedSize } from './expanded-size.ts'
import type { TopologyFile } from './schema.ts'
import { checkShape } from './shape.ts'
import type { ErrorAt, Path, Source } from './yaml/source.ts'
import { readRelations } from './relations.ts'
import { replaceVariables } from './variables.ts'
import { readWords } from './words.ts'

export interface ParseOptions extends FileAccess {
  /** File name for error messages. */
  readonly file: string
  /** Names of the images on the owner's host; absent: not checked. */
  readonly images?: ReadonlySet<string>
  /** Values of variables that the file declares; absent: their defaults. */
  readonly variables?: ReadonlyMap<string, string>
  /** Driver of all entities without a `driver:` of their own; absent: that of the file. */
  readonly driver?: MachineDriver
  /** Machines keep their files, unless the file says otherwise. */
  readonly keep?: true
  /** For a text that was converted from another file: returns an error with its place there. */
  readonly errorAt?: ErrorAt
  /** Gets the input of each machine. */
  readonly onInputs?: (inputs: ReadonlyMap<string, MachineInput>) => void
}

/** Reads a topology file. Throws ViolinError `topology-invalid` with file:line:column. */
export function parseTopology(text: string, options: ParseOptions): Topology {
  const source = openSource(text, options.file, options.readFile)
  source.origin = options.errorAt
  replaceVariables(source, options.file, options.variables ?? new Map())
  checkExpandedSize(source, source.value())
  const file = withDefaults(expandPorts(source, expandLinks(source, checkShape(source))), options)
  checkName(source, ['name'], file.name, 'a VIOLIN')
  // `ports:` has added jetways.
  checkExpandedSize(source, file)
  const usedNames = new Map<string, Path>()
  const lans = readLans(source, file, usedNames)
  const files = new LocalFiles(source, options)
  files.checkSizes(file)
  // The copies of `count:` share their vNICs and settings. Only the later checks take time for each.
  const copies = readEntities(source, file, usedNames, files)
  const problem = sizeProblem({ lans, entities: copies.map(({ entity }) => entity) })
  if (problem !== null) throw source.errorAt(['name'], problem, sizeRemedy)
  const machines = readRelations(source, copies)
  const entities = [...machines, ...readJetways(source, file, usedNames)].map((one) =>
    withoutPrefixes(source, lans, one)
  )
  if (options.images !== undefined) checkImages(source, entities, options.images)
  checkCables(source, lans, entities)
  checkAddresses(source, lans, entities)
  checkBridges(source, entities)
  checkPorts(source, entities)
  const words = readWords(source, [], violinWords, file)
  const counts = countsOf(file)
  const topology: Topology = {
    name: file.name,
    lans,
    entities: entities.map(({ entity }) => entity),
    ...words,
    ...(Object.keys(counts).length > 0 && { counts }),
    ...(words.delays && { delays: readDelays(source, words.delays, lans, entities) })
  }
  for (const { entity, path } of entities) checkNat(source, topology, entity, path)
  checkGateways(source, lans, entities)
  const paths = new Map(entities.map(({ entity, path }) => [entity.name, path]))
  checkNetworking(source, topology, ({ name }) => paths.get(name) as Path)
  const checks = readChecks(source, file.checks ?? {}, [...paths.keys()])
  options.onInputs?.(inputsOf(source.value(), machines))
  return checks.length === 0 ? topology : { ...topology, checks }
}

function countsOf({ hosts, routers }: TopologyFile): Record<string, number> {
  const entries = Object.entries({ ...hosts, ...routers })
  return Object.fromEntries(entries.flatMap(([name, entry]) => (entry?.count ? [[name, entry.count]] : [])))
}

function withDefaults(file: TopologyFile, { driver, keep }: ParseOptions): TopologyFile {
  if (driver === undefined && keep === undefined) return file
  return { ...file, defaults: { ...(keep && { keep }), ...file.defaults, ...(driver && { driver }) } }
}

function checkImages(source: Source, entities: readonly PlacedEntity[], images: ReadonlySet<string>): void {
  for (const { entity, path } of entities) {
    const { name, image } = entity
    if (image === tinyImage.name || images.has(imageNameOf(image))) continue
    const suggestion = closestMatch(image, [...images])
    const howToGet =
      image === 'router' || image === 'host'
        ? `build it: violin image build ${image}`
        : `download it: violin image pull ${image}`
    throw source.errorAt(
      [...path, 'image'],
      `${name} uses the image ${image}, which this host does not have`,
      suggestion === null ? howToGet : `did you mean ${suggestion}? Otherwise ${howToGet}`
    )
  }
}

function readLans(source: Source, file: TopologyFile, usedNames: Map<string, Path>): TopologyLan[] {
  return Object.entries(file.lans).map(([lanName, lan]) => {
    const path = ['lans', lanName]
    checkName(source, path, lanName, 'a vLAN', 'key')
    reserveName(source, usedNames, lanName, path)
    const words = checkNetworks(source, path, readWords(source, path, lanWords, lan))
    const duplicate = lan.vswitch?.find((host, index) => lan.vswitch?.indexOf(host) !== index)
    if (duplicate !== undefined)
      throw source.errorAt([...path, 'vswitch'], `duplicate host ${duplicate}`, 'list each host once')
    return fromFields<TopologyLan, LanWords>(
      { name: lanName, services: readServices(lan), vswitch: lan.vswitch ?? [], gateway: lan.gateway },
      words
    )
  })
}
