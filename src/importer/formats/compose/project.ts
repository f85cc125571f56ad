/** What a Compose file describes, after its variables, short forms and profiles are resolved. */
import type { Condition, ServiceSettings } from '#core/spec/service-words.ts'
import type { Permissions } from '#core/spec/words.ts'
import type { FileEntity, FileLan, TopologyFile } from '#topology/schema.ts'
import type { Path } from '#topology/yaml/source.ts'
import type { Copied, Parts } from './draft.ts'
import type { ImageBuild } from './image-build.ts'

/** The keywords under `x-violin:`, which are those of the part T of a topology file. */
export type Extension<T> = { readonly [Key in keyof T]?: Copied }

export interface Project {
  readonly name: string
  readonly services: readonly Service[]
  /** The names of the services whose profiles are off. */
  readonly inactive: readonly string[]
  /** Also those that no service uses. */
  readonly networks: readonly Network[]
  readonly extension: Extension<TopologyFile>
}

export interface Network {
  readonly name: string
  readonly subnet: string | undefined
  readonly ipv6: string | undefined
  readonly hasIpv6: boolean
  readonly isInternal: boolean
  readonly extension: Extension<FileLan>
}

export interface Service {
  readonly name: string
  readonly path: Path
  /** As written. */
  readonly image: string | undefined
  readonly build: Omit<ImageBuild, 'image'> | undefined
  /** The words of its Dockerfile that can name an image. */
  readonly bases: readonly string[]
  readonly entrypoint: readonly string[] | undefined
  readonly command: readonly string[] | undefined
  readonly user: string | undefined
  readonly workdir: string | undefined
  readonly hostname: string | undefined
  readonly containerName: string | undefined
  readonly environment: ReadonlyMap<string, string>
  readonly respawn: 'always' | 'on-failure' | 'never'
  /** Each has the place of the key of Compose from which it comes. */
  readonly settings: Parts<ServiceSettings>
  readonly memoryMiB: number | undefined
  readonly replicas: number
  readonly dependencies: readonly Dependency[]
  readonly attachments: readonly Attachment[]
  readonly ports: readonly Port[]
  readonly mounts: readonly Mount[]
  readonly isReadOnly: boolean
  readonly extension: Extension<FileEntity>
}

export interface Dependency {
  readonly service: string
  readonly condition: Condition
  readonly isRequired: boolean
  /** The further name of `links:`. */
  readonly alias?: string
  readonly path: Path
}

export interface Attachment {
  readonly network: string
  readonly aliases: readonly string[]
  readonly ip: string | undefined
  readonly ipv6: string | undefined
  readonly path: Path
}

export interface Port {
  /** Undefined: all addresses. */
  readonly address: string | undefined
  /** Null: any free port. */
  readonly published: number | null
  /** The ports of the host from which each replica takes one; absent: only `published`. */
  readonly choices?: readonly number[]
  readonly target: number
  readonly protocol: 'tcp' | 'udp'
  readonly path: Path
}

/** The name of the volume that stands for a bind, by the name of each machine. */
export type Mirrors = ReadonlyMap<string, string>

/** Something that a service has at the path `target`. */
export type Mount = {
  readonly target: string
  readonly isWritable: boolean
  /** Of a secret or a config. */
  readonly permissions?: Permissions
  readonly path: Path
} & (
  | { readonly kind: 'file' | 'folder'; readonly source: string }
  /** A secret or a config that is no file of the user. */
  | { readonly kind: 'content'; readonly name: string; readonly content: string }
  /** It begins without files of the user. `name` null: it is anonymous. `bound`: the path of a bind. */
  | { readonly kind: 'volume'; readonly name: string | null; readonly bound?: string }
  /** A folder that is mounted or mirrored instead of copied. `folder`: the real path of `source`. */
  | { readonly kind: 'bind'; readonly source: string; readonly folder: string; readonly mirrors?: Mirrors }
  | { readonly kind: 'tmpfs'; readonly options: readonly string[] }
)
