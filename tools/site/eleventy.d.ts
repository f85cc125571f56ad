/** The part of Eleventy that the site uses. The package has no declarations. */
declare module '@11ty/eleventy' {
  interface Config {
    setLibrary(language: string, library: object): void
    addTemplate(path: string, content: string | object, data?: object): void
  }

  export default class Eleventy {
    constructor(
      input: string,
      output: string,
      options: { configPath: false; quietMode: boolean; config(config: Config): void }
    )
    write(): Promise<unknown>
  }
}
