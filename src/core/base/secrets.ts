/** Keeps the values of variables out of messages. */

export type Variable = readonly [name: string, value: string]

/** Shorter values, such as `1` or `true`, occur in any text by chance. */
const minSecretLength = 5
/** The value of such a variable is a secret from this length on, unless it is a switch. */
const minCredentialLength = 3
const credentialName = /(?:PASS(?:WORD|WD|PHRASE)?|PWD|SECRET|TOKEN|KEY|PIN)$/i
const switchValue = /^(?:yes|off|true|false)?$/i

/** Returns the values that a text must not contain, also as JSON spells them. A value precedes those that it contains. */
export function secretsAmong(variables: Iterable<Variable>): string[] {
  const values = [...variables].flatMap(secretsIn)
  const spellings = new Set(values.flatMap((value) => [value, JSON.stringify(value).slice(1, -1)]))
  return [...spellings].toSorted((a, b) => b.length - a.length)
}

function secretsIn([name, value]: Variable): string[] {
  if (switchValue.test(value.trim())) return []
  if (value.length < (credentialName.test(name) ? minCredentialLength : minSecretLength)) return []
  // A message can quote single lines of a key.
  const lines = value.split(/\r?\n/).map((line) => line.trim())
  return [value, ...lines.filter((line) => line.length >= minSecretLength)]
}

/** Returns whether one of the secrets contains the value of a variable, as a URL contains a password. */
export function isPartOfSecret([name, value]: Variable, secrets: readonly string[]): boolean {
  if (secrets.includes(value)) return true
  return secretsIn([name, value]).some((part) => secrets.some((secret) => secret.includes(part)))
}

/** Replaces every occurrence of a secret. */
export function redactSecrets(text: string, secrets: readonly string[]): string {
  return secrets.reduce((rest, secret) => rest.replaceAll(secret, '[secret]'), text)
}

/** Redacts the output that a machine's failure or warning quotes after a colon. Other hosts interpret the words before it. */
export function redactOutput(text: string, env: Readonly<Record<string, string>>): string {
  const secrets = secretsAmong(Object.entries(env))
  return text.replace(/(?<=: ).*/s, (output) =>
    secrets.reduce(redactCutSecret, redactSecrets(output, secrets))
  )
}

/** A quotation is shortened before it leaves its machine, so it can begin or end inside a secret. */
function redactCutSecret(quotation: string, secret: string): string {
  let text = quotation
  for (let length = Math.min(secret.length, text.length); length >= minSecretLength; length--) {
    if (text.startsWith(secret.slice(-length))) text = `[secret]${text.slice(length)}`
    if (text.endsWith(secret.slice(0, length))) text = `${text.slice(0, -length)}[secret]`
  }
  return text
}

/** Returns a key without the value that a typing mistake has joined to it, as in `PASSWORD=value`. */
export function withoutValue(key: string): string {
  return key.replace(/([=:\s]).+/s, '$1…')
}
