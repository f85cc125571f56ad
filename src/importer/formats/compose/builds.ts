/** Decides which images a project builds, and in which order. */
import { isDeepEqual } from '#core/spec/equality.ts'
import type { ImageBuild } from './image-build.ts'
import type { Names } from './names.ts'
import type { Project, Service } from './project.ts'

export class Builds {
  readonly #project: Project
  readonly #names: Names
  /** A service without replicas can still be the base of another one. */
  readonly #builders: readonly Service[]

  constructor(project: Project, names: Names) {
    this.#project = project
    this.#names = names
    this.#builders = project.services.filter(({ build }) => build !== undefined)
  }

  /** Returns the image of a service that it or another one builds; undefined: none does. */
  imageOf(service: Service): string | undefined {
    const builder = this.#builderOf(service)
    return builder && this.#nameOf(builder)
  }

  /** Returns each build for these services once, after those of its base images. */
  of(services: readonly Service[]): ImageBuild[] {
    const visited = new Set<Service>()
    const visit = (builder: Service | undefined): ImageBuild[] => {
      if (builder?.build === undefined || visited.has(builder)) return []
      visited.add(builder)
      const bases = builder.bases.flatMap((word) => {
        const base = this.#builderOfImage(word)
        return base === undefined || base === builder ? [] : [{ word, base }]
      })
      const names = new Map(bases.map(({ word, base }) => [word, this.#nameOf(base)]))
      const own = { ...builder.build, image: this.#nameOf(builder), ...(names.size > 0 && { bases: names }) }
      return [...bases.flatMap(({ base }) => visit(base)), own]
    }
    const running = services.filter(
      ({ replicas, extension }) => replicas > 0 && extension.image === undefined
    )
    return running.flatMap((service) => visit(this.#builderOf(service)))
  }

  /** Equal builds are those of their first service. */
  #builderOf(service: Service): Service | undefined {
    const { build, image } = service
    if (build === undefined) return image === undefined ? undefined : this.#builderOfImage(image)
    return this.#builders.find((one) => isDeepEqual({ ...one.build, service: '' }, { ...build, service: '' }))
  }

  /** Without `image:`, Compose names an image after the project and the service. */
  #builderOfImage(reference: string): Service | undefined {
    const withTag = (name: string): string => (/:[^/]*$/.test(name) ? name : `${name}:latest`)
    const named = this.#builders.find(
      ({ name, image = `${this.#project.name}-${name}` }) => withTag(image) === withTag(reference)
    )
    return named && this.#builderOf(named)
  }

  /** A built image never has the name that the file chooses, which could be that of another project's image. */
  #nameOf({ name }: Service): string {
    const machine = this.#names.firsts.get(name) ?? ''
    return `${this.#project.name.replace(/-+$/, '')}-${machine.replace(/-+$/, '')}:latest`
  }
}
