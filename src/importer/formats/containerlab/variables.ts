/** Replaces the variables of containerlab files, and reads their files of variables. */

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

/** Returns the variables of a file with lines such as `NAME=value`. */
export function parseEnvFile(text: string): Record<string, string> {
  const variables = text.split(/\r\n?|\n/).flatMap((line) => {
    const parts = /^\s*(?:export\s+)?([A-Za-z_]\w*)\s*=\s*(.*)$/.exec(line)
    if (parts === null) return []
    const [, name = '', value = ''] = parts
    const quoted = /^(["'])(.*)\1\s*(?:#.*)?$/.exec(value)
    return [[name, quoted?.[2] ?? value.replace(/\s+#.*$/, '').trimEnd()] as const]
  })
  return Object.fromEntries(variables)
}
