/** Recognises and reads a Compose file. */
import { posix } from 'node:path'
import { toValidName } from '#core/base/name.ts'
import { closestMatch } from '#core/base/suggest.ts'
import type { Source } from '#topology/yaml/source.ts'
import { readExtension } from './extension.ts'
import { parseComposeYaml } from './files.ts'
import { fileKeys } from './keys.ts'
import { readNetworks } from './networks.ts'
import type { Project, Service } from './project.ts'
import type { ComposeReader } from './reader.ts'
import { readService } from './service.ts'
import { assertServices, type Choice, withOneOff } from './choice.ts'

/** The names under which Compose looks for its file, in its order. */
export const composeNames: readonly string[] = [
  'compose.yaml',
  'compose.yml',
  'docker-compose.yml',
  'docker-compose.yaml'
]

const topologyKeys = ['lans', 'links', 'hosts', 'routers']

/** Returns the content of a Compose file; null: the text is none. Throws ViolinError for a mistake in its YAML. */
export function parseCompose(text: string, file: string): Source | null {
  const hasUsualName = composeNames.includes(posix.basename(file))
  // A large topology must not be parsed twice.
  const mayHaveServices =
    /^["']?services["']?\s*:/m.test(text) || (/^\s*\{/.test(text) && text.includes('services'))
  if (!hasUsualName && !mayHaveServices) return null
  const source = parseComposeYaml(text, file)
  const keys = Object.keys(source.value() ?? {})
  const isCompose =
    (hasUsualName || keys.includes('services')) && !keys.some((key) => topologyKeys.includes(key))
  return isCompose ? source : null
}

/** Returns the name of the VIOLIN, and lets the file use that of its project. */
export function readName(reader: ComposeReader): string {
  const folder = posix.basename(reader.surroundings.folder)
  const project =
    reader.variable('COMPOSE_PROJECT_NAME') ||
    reader.text(['name']) ||
    folder.toLowerCase().replaceAll(/[^\w-]/g, '')
  reader.setVariable('COMPOSE_PROJECT_NAME', project)
  return reader.text(['x-violin', 'name']) ?? (toValidName(project) || 'compose')
}

/** Returns what the file describes. The reader then has its problems. */
export function readProject(reader: ComposeReader, choice: Choice = { services: [] }): Project {
  reader.checkKeys([], ['name', 'services', 'networks', 'volumes', 'secrets', 'configs'], fileKeys)
  const name = readName(reader)
  const all = reader.keys(['services'])
  assertServices(choice, all)
  const chosen = (reader.variable('COMPOSE_PROFILES') ?? '').split(',').map((profile) => profile.trim())
  const needed = neededBy(reader, choice.services)
  const active = all.filter((service) => {
    if (needed.has(service)) return true
    const profiles = reader.texts(['services', service, 'profiles'])
    if (profiles.length === 0 || chosen.includes('*') || profiles.some((one) => chosen.includes(one)))
      return true
    if (choice.services.length === 0)
      reader.note(['services', service], `${service} is off; --profile ${profiles[0]} turns it on`)
    return false
  })
  if (active.length === 0 && reader.problems.length === 0)
    reader.refuse(
      ['services'],
      'no service is on',
      all.length === 0 ? 'add one under `services:`' : 'choose a profile with --profile'
    )
  const services = active.map((service) => readService(reader, service))
  const networks = readNetworks(reader)
  for (const service of services)
    checkReferences(reader, service, { all, active, networks: networks.map((one) => one.name) })
  const inactive = all.filter((service) => !active.includes(service))
  return withOneOff({ name, services, inactive, networks, extension: readExtension(reader, [], '') }, choice)
}

/** Returns the chosen services, and their dependencies of the same profiles. These are on, even if their profiles are off. */
function neededBy(reader: ComposeReader, chosen: readonly string[]): Set<string> {
  const profilesOf = (service: string): string[] => reader.texts(['services', service, 'profiles'])
  const profiles = chosen.flatMap(profilesOf)
  const needed = new Set(chosen)
  // The loop also visits the services that it adds.
  for (const service of needed) {
    const path = ['services', service, 'depends_on']
    for (const dependency of reader.isMap(path) ? reader.keys(path) : reader.texts(path)) {
      const own = profilesOf(dependency)
      if (own.length === 0 || own.some((one) => profiles.includes(one))) needed.add(dependency)
    }
  }
  return needed
}

function checkReferences(
  reader: ComposeReader,
  { dependencies, attachments }: Service,
  { all, active, networks }: Readonly<Record<'all' | 'active' | 'networks', readonly string[]>>
): void {
  for (const { service, isRequired, path } of dependencies) {
    if (active.includes(service) || (!isRequired && all.includes(service))) continue
    const similar = closestMatch(service, active)
    if (all.includes(service)) reader.refuse(path, `${service} is off`, 'choose its profile with --profile')
    else
      reader.refuse(
        path,
        `there is no service ${service}`,
        similar === null ? 'remove the item' : `did you mean ${similar}?`
      )
  }
  for (const { network, path } of attachments)
    if (!networks.includes(network))
      reader.refuse(path, `the network ${network} is not declared`, 'add it under `networks:`')
}
