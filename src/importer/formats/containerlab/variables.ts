/** Replaces the variables of containerlab files. */
import { checkExpandedLength, type References } from '../env-file.ts'

/** `$$`, `${NAME}` with an optional operator and text, or `$NAME`. */
const reference = /\$\$|\$\{(\w+)(?:(:?[-=+])((?:[^{}]|\{[^{}]*\})*))?\}|\$([A-Za-z_]\w*)/g

/**
 * Replaces references to environment variables as containerlab does, with the operators `-`, `=` and `+`. A variable
 * that is not set and has no default stays as written.
 */
export function expandVariables(text: string, env: Readonly<Record<string, string | undefined>>): string {
  return text.replaceAll(
    reference,
    (all, braced?: string, operator: string = '', other: string = '', plain?: string) => {
      if (all === '$$') return '$'
      const name = (braced ?? plain) as string
      const value = Object.hasOwn(env, name) ? env[name] : undefined
      const isSet = value !== undefined && !(operator.startsWith(':') && value === '')
      if (operator.endsWith('+')) return isSet ? expandVariables(other, env) : ''
      if (isSet) return value
      if (operator !== '') return expandVariables(other, env)
      return all
    }
  )
}

/** Replaces the magic variables of containerlab, such as `__clabNodeName__`. */
export function expandMagic(text: string, lab: string, node: string): string {
  return text
    .replaceAll('__clabNodeName__', node)
    .replaceAll('__clabNodeDir__', `clab-${lab}/${node}`)
    .replaceAll(/__clab(?:LabName|Dir)__/g, `clab-${lab}`)
}

/** A value of an env file can name earlier lines of that file. Any other dollar sign stays, as in a password. */
export const containerlabReferences: References = {
  escapedDollar: '\\$',
  inherit: () => undefined,
  replace(value, earlier) {
    let addedLength = 0
    return value.replaceAll(/\\\$|\$\{(\w+)\}|\$(\w+)/g, (all, braced?: string, plain?: string) => {
      const text = all === '\\$' ? '$' : (earlier.get(braced ?? plain ?? '') ?? all)
      addedLength += text.length
      checkExpandedLength(addedLength)
      return text
    })
  }
}
