/** Operations that change files inside machines. */
import { fillScript } from '../../support/tree-tool.ts'
import { edit, filledFolders } from './contents.ts'
import { appPath, sharedPath } from './model.ts'
import type { Action, Context, Operation } from './operations.ts'

type Draw = (context: Omit<Context, 'show' | 'at'>) => Action | null

/** Names that break careless scripts, and those that the product uses for its own temporary files. */
const names = ['a', 'a.new', 'a.part', 'ends with a space ', '-rf', 'größe', 'deep/er/b', '.hidden', '$(x)*']
const paths = names.map((name) => `/root/${name}`)
const sizes = [0, 1, 5_000, 300_000, 3_000_000]
/** Changes of the topology's files. An edit differs between machines, so `save` does not write it back. */
const appChanges = [
  'rm -f a',
  'hostname >> b',
  'chmod 600 b',
  '[ ! -d sub ] || mv sub renamed',
  'ln -f b linked'
]

export const fileOperations: Readonly<Record<string, Pick<Operation, 'weight'> & { readonly draw: Draw }>> = {
  write: {
    weight: 3,
    draw: ({ random, world, machine }) => {
      const chosen = random.sample(paths, 1 + random.below(4))
      const lines = chosen.map(
        (path) =>
          `mkdir -p "$(dirname '${path}')"; yes w${random.bits()} | head -c ${random.pick(sizes)} > '${path}'`
      )
      return {
        text: `write ${chosen.length} files in ${machine.name}`,
        run: () => edit(world, machine, chosen, lines.join('\n'))
      }
    }
  },
  erase: {
    weight: 1,
    draw: ({ random, world, machine }) => {
      const path = random.pick([...paths, ...filledFolders])
      return {
        text: `erase '${path}' in ${machine.name}`,
        run: () => edit(world, machine, [path], `rm -rf '${path}'`)
      }
    }
  },
  fill: {
    weight: 3,
    draw: ({ random, world, machine }) => {
      const folder = random.pick(filledFolders)
      return {
        text: `fill ${folder} of ${machine.name}`,
        run: () => edit(world, machine, [folder], fillScript(folder))
      }
    }
  },
  'edit-files': {
    weight: 2,
    draw: ({ random, world, machine }) => {
      const script = [`cd ${appPath}`, ...random.sample(appChanges, 3)].join('; ')
      return { text: `in ${machine.name}: ${script}`, run: () => edit(world, machine, [appPath], script) }
    }
  },
  'write-shared': {
    weight: 2,
    draw: ({ random, world, machine }) => {
      if (machine.entry.shared === undefined) return null
      const path = `${sharedPath}/${machine.name}`
      const script = `echo ${random.bits()} > ${path}`
      return { text: `write ${path}`, run: () => edit(world, machine, [path], script) }
    }
  }
}
