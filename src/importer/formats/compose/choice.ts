/** Finds the services that a command concerns, and adds the service of a one-off command. */
import { ViolinError } from '#core/base/errors.ts'
import { findByName } from '#core/base/find-by-name.ts'
import { maxNameLength, toValidName } from '#core/base/name.ts'
import { nearestNames } from '#core/base/suggest.ts'
import type { Project, Service } from './project.ts'

export interface Choice {
  /** Empty: all that are on. */
  readonly services: readonly string[]
  readonly withoutDependencies?: boolean | undefined
  /** The named services restart as if they had changed. */
  readonly recreates?: boolean | undefined
  /** A copy of the only service replaces it. */
  readonly oneOff?: OneOff | undefined
}

export interface OneOff {
  /** The result of {@link oneOffName}. */
  readonly name: string
  /** Empty: that of the service. */
  readonly command: readonly string[]
  readonly user: string | undefined
  readonly variables: ReadonlyMap<string, string>
}

export function oneOffName(service: string, id: string): string {
  const suffix = `-run-${id}`
  return (toValidName(service, maxNameLength - suffix.length) || 'service') + suffix
}

/** Throws ViolinError `usage` for a name that is no service. */
export function assertServices({ services }: Choice, all: readonly string[]): void {
  const unknown = services.find((name) => !all.includes(name))
  if (unknown !== undefined)
    throw new ViolinError(
      'usage',
      `${unknown} is neither a file nor a service of the project`,
      `choose one of ${nearestNames(unknown, all)}`
    )
}

/** As in Compose, the copy has no published ports, aliases or fixed addresses, and never restarts. */
export function withOneOff(project: Project, { services: [original = ''], oneOff }: Choice): Project {
  const service = findByName(project.services, original)
  if (oneOff === undefined || service === undefined) return project
  const { alias: _alias, ports: _ports, ...extension } = service.extension
  const copy: Service = {
    ...service,
    name: oneOff.name,
    containerName: undefined,
    command: oneOff.command.length > 0 ? oneOff.command : service.command,
    user: oneOff.user ?? service.user,
    environment: new Map([...service.environment, ...oneOff.variables]),
    respawn: 'never',
    replicas: 1,
    settings: { ...service.settings, oneOff: true, healthcheck: { test: [] }, stopSignal: 'KILL' },
    attachments: service.attachments.map((one) => ({ ...one, aliases: [], ip: undefined, ipv6: undefined })),
    ports: [],
    extension
  }
  return { ...project, services: [...project.services, copy] }
}

/** Returns the services that the command starts or changes. */
export function chosenServices({ services }: Project, choice: Choice): Service[] {
  const { oneOff, withoutDependencies = false } = choice
  const named = oneOff === undefined ? choice.services : [oneOff.name]
  const chosen = new Set(services.filter(({ name }) => named.length === 0 || named.includes(name)))
  // The loop also visits the services that it adds.
  for (const { dependencies } of withoutDependencies ? [] : chosen)
    for (const dependency of dependencies.flatMap(({ service }) => findByName(services, service) ?? []))
      chosen.add(dependency)
  return [...chosen]
}
