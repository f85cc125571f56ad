/** Describes the `build:` of a Compose service. */

export interface ImageBuild {
  readonly service: string
  /** The reference under which the host stores the image, such as `shop-api:latest`. */
  readonly image: string
  /** Absolute path. */
  readonly context: string
  /** Absolute path; absent: `Dockerfile` in the context. */
  readonly dockerfile?: string
  /** The text of the Dockerfile, which replaces the file. */
  readonly inlineDockerfile?: string
  /** The stage to build; absent: the last one. */
  readonly target?: string
  /** The images of other services that it begins with: each name in the Dockerfile, with the `image` of its build. */
  readonly bases?: ReadonlyMap<string, string>
  /** Values can be secrets, so no message contains them. */
  readonly args: Readonly<Record<string, string>>
}
