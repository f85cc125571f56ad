/**
 * The JSON files of container images: the manifest of docker archives, and those of the OCI image specification. Pure.
 */
import * as z from 'zod'
import { imageLimits } from '#core/spec/image.ts'
import { imageError } from './errors.ts'

/** Maximum size of a JSON file of an image, bytes. Real files have a few KiB. */
export const maxMetadataBytes: number = 4 * 2 ** 20
/** The import adds one layer. */
const maxLayers = imageLimits.layers - 1

export interface Platform {
  readonly os: string
  readonly architecture: string
  /** Such as `v3` of amd64. */
  readonly variant?: string | undefined
}

/** How to find out whether the program of an image works. Times are in nanoseconds. */
export interface HealthCheck {
  /** `CMD` and its words, or `CMD-SHELL` and a line for the shell, or `NONE`. */
  readonly Test?: readonly string[] | null | undefined
  readonly Interval?: number | undefined
  readonly Timeout?: number | undefined
  readonly StartPeriod?: number | undefined
  readonly StartInterval?: number | undefined
  readonly Retries?: number | undefined
}

/** Refers to another file of the image. */
export interface Descriptor {
  readonly digest: string
  readonly size?: number | undefined
  readonly mediaType?: string | undefined
  readonly platform?: Platform | undefined
  readonly annotations?: Readonly<Record<string, string>> | undefined
}

export interface ImageConfig extends Platform {
  /** Digests of the uncompressed layers, lowest first. */
  readonly rootfs: { readonly diff_ids: readonly string[] }
  readonly config?:
    | {
        readonly Env?: readonly string[] | null | undefined
        readonly Entrypoint?: readonly string[] | null | undefined
        readonly Cmd?: readonly string[] | null | undefined
        readonly WorkingDir?: string | null | undefined
        readonly User?: string | null | undefined
        readonly StopSignal?: string | null | undefined
        readonly Healthcheck?: HealthCheck | null | undefined
        /** Paths of volumes. */
        readonly Volumes?: Readonly<Record<string, unknown>> | null | undefined
        /** Such as `80/tcp`. */
        readonly ExposedPorts?: Readonly<Record<string, unknown>> | null | undefined
      }
    | null
    | undefined
}

interface Formats {
  readonly 'manifest.json': readonly {
    readonly Config: string
    readonly RepoTags?: readonly string[] | null | undefined
    readonly Layers: readonly string[]
  }[]
  readonly 'image index': { readonly manifests: readonly Descriptor[] }
  readonly 'image manifest': { readonly config: Descriptor; readonly layers: readonly Descriptor[] }
  readonly 'image configuration': ImageConfig
  /** The answer to a request for a token: its name differs between registries. */
  readonly 'access token': {
    readonly token?: string | undefined
    readonly access_token?: string | undefined
  }
}

const text = z.string().max(64 * 1024)
const digest = z.string().regex(/^sha256:[0-9a-f]{64}$/, 'is not a SHA-256 digest')
const texts = z.array(text).max(10_000)
const platform = z.object({ os: text, architecture: text, variant: text.optional() })
const descriptor = z.object({
  digest,
  size: z.int().min(0).optional(),
  mediaType: text.optional(),
  platform: platform.optional(),
  annotations: z.record(z.string(), text).optional()
})

const keys = z.record(text, z.unknown())
const nanoseconds = z.number().min(0).optional()
const healthCheck = z.object({
  Test: texts.nullish(),
  Interval: nanoseconds,
  Timeout: nanoseconds,
  StartPeriod: nanoseconds,
  StartInterval: nanoseconds,
  Retries: z.number().min(0).optional()
})

const schemas: { readonly [K in keyof Formats]: z.ZodType<Formats[K]> } = {
  'manifest.json': z.array(
    z.object({ Config: text, RepoTags: texts.nullish(), Layers: z.array(text).max(maxLayers) })
  ),
  'image index': z.object({ manifests: z.array(descriptor).max(1_000) }),
  'image manifest': z.object({ config: descriptor, layers: z.array(descriptor).max(maxLayers) }),
  'image configuration': platform.extend({
    rootfs: z.object({ diff_ids: z.array(digest).max(maxLayers) }),
    config: z
      .object({
        Env: texts.nullish(),
        Entrypoint: texts.nullish(),
        Cmd: texts.nullish(),
        WorkingDir: text.nullish(),
        User: text.nullish(),
        StopSignal: text.nullish(),
        Healthcheck: healthCheck.nullish(),
        Volumes: keys.nullish(),
        ExposedPorts: keys.nullish()
      })
      .nullish()
  }),
  'access token': z.object({ token: text.optional(), access_token: text.optional() })
}

/** Returns whether a media type is that of an index, which names an image for each platform. */
export function isIndex(mediaType: string): boolean {
  return /index|manifest\.list/.test(mediaType)
}

/** Parses a JSON file of an image. Throws ViolinError `refused`. */
export function parseMetadata<K extends keyof Formats>(format: K, json: string): Formats[K] {
  let value: unknown
  try {
    value = JSON.parse(json)
  } catch (error: unknown) {
    throw imageError(`its ${format} is not JSON`, error)
  }
  const parsed = schemas[format].safeParse(value)
  if (parsed.success) return parsed.data
  const issue = parsed.error.issues[0]
  throw imageError(`its ${format} is not valid: ${issue?.path.join('.') ?? ''} ${issue?.message ?? ''}`)
}
