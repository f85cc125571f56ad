/** The environment variables that containerlab adds to a node. */
import { maxScriptBytes } from '#core/spec/stored-files.ts'
import type { ForeignNode } from '../../foreign.ts'
import type { ContainerlabFile } from './file.ts'

/** Many nodes can bind the same file. */
const mentionsOfFiles = new WeakMap<Uint8Array, readonly string[]>()

/** Adds only the variables that a node mentions: with `CLAB_INTFS`, each new link would restart it. */
export function withToolVariables(
  lab: ContainerlabFile,
  labName: string,
  node: ForeignNode,
  links: number
): ForeignNode {
  const { name, place, commands, files, image } = node
  const labels = [
    ...lab
      .settingsOf(name)
      .toReversed()
      .flatMap(({ value }) => Object.entries(Object(value['labels']) as object)),
    ...Object.entries({
      containerlab: labName,
      'clab-node-name': name,
      'clab-node-kind': lab.kindOf(name),
      'clab-node-group': lab.first(name, 'group')?.value
    })
  ]
  const known = new Map(
    labels.map(([key, value]) => [variableOf(key), typeof value === 'string' ? value : ''])
  )
  known.set('CLAB_INTFS', String(links))
  const words = [
    ...commands.map(({ text }) => text),
    ...(image?.settings.entrypoint ?? []),
    ...(image?.settings.command ?? [])
  ]
  const env = { ...node.env }
  for (const variable of new Set([
    ...words.flatMap(mentionsIn),
    ...files.flatMap(({ data }) => mentionsInFile(data))
  ])) {
    const value = known.get(variable) ?? env[variable]
    if (value === undefined) lab.notes.add(place, 'variables', `${name} lacks the variable ${variable}`)
    else env[variable] = value
  }
  if (env['__IMPORT_ENVS'] === 'true')
    lab.notes.add(
      place,
      'variables',
      `\`__IMPORT_ENVS\` of ${name} is not imported: list the variables under \`env:\``
    )
  return { ...node, env }
}

function variableOf(label: string): string {
  return `CLAB_LABEL_${label
    .replaceAll(/[-+./]/g, '_')
    .replaceAll(/\W/g, '')
    .toUpperCase()}`
}

function mentionsIn(text: string): string[] {
  return [...new Set(text.match(/\bCLAB_(?:INTFS|LABEL_\w{1,100})\b/g))]
}

function mentionsInFile(data: Uint8Array): readonly string[] {
  if (data.length > maxScriptBytes) return []
  return mentionsOfFiles.getOrInsertComputed(data, () => mentionsIn(Buffer.from(data).toString('latin1')))
}
