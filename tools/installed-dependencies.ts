/** The `dependencies` that an installation needs beside dist/, which contains all other libraries. */
import { nativeModules } from '#process/native-modules.ts'
import manifest from '../package.json' with { type: 'json' }

export const installedDependencies: Readonly<Record<string, string>> = Object.fromEntries(
  Object.entries(manifest.dependencies).filter(([name]) => nativeModules.some((native) => native === name))
)
