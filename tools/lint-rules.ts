/** The project's own rules for oxlint. They reject code that evades the formatter or shellcheck. */

interface Node {
  readonly type: string
  readonly parent: Node
  readonly expression?: Node
  readonly argument?: Node
  readonly id?: Node
  readonly init?: Node | null
  readonly elements?: readonly (Node | null)[]
  readonly declarations?: readonly Node[]
  readonly value?: unknown
  readonly quasis?: readonly { readonly value: { readonly raw: string } }[]
}

interface Rule {
  create(context: {
    report(problem: { readonly node: Node; readonly message: string }): void
  }): Readonly<Record<string, (node: Node) => void>>
}

/** Returns an expression without `as`. A `satisfies` stays, because it checks that a group of fields is complete. */
function withoutCasts(node: Node | null | undefined): Node | null | undefined {
  return node?.type === 'TSAsExpression' ? withoutCasts(node.expression) : node
}

const noLiteralSpread: Rule = {
  create(context) {
    const check = (node: Node): void => {
      const type = withoutCasts(node.argument)?.type
      if (type === 'ObjectExpression' || type === 'ArrayExpression')
        context.report({ node, message: 'Write the entries of this literal in place of the spread.' })
    }
    return { SpreadElement: check, JSXSpreadAttribute: check }
  }
}

const oneDeclaration: Rule = {
  create(context) {
    const message = 'Declare each variable in a statement of its own.'
    return {
      VariableDeclaration(node) {
        const { declarations = [] } = node
        if (declarations.length > 1 && node.parent.type !== 'ForStatement') context.report({ node, message })
      },
      VariableDeclarator(node) {
        const values = withoutCasts(node.init)
        if (node.id?.type !== 'ArrayPattern' || values?.type !== 'ArrayExpression') return
        // With a spread, the pattern picks entries of another list.
        if (values.elements?.every((one) => one?.type !== 'SpreadElement')) context.report({ node, message })
      }
    }
  }
}

const maxShellLines = 20
/** Matches the end of a shell's compound command, or a test in brackets. */
const shellSyntax = /(?:^|;)\s*(?:fi|done|esac)\b|\[ .* \] (?:\|\||&&)/m

/** Returns the fixed text of a string, or of an array of lines. */
function textOf(node: Node | null): string {
  if (node?.elements !== undefined) return node.elements.map(textOf).join('\n')
  if (node?.quasis !== undefined) return node.quasis.map(({ value }) => value.raw).join('')
  return typeof node?.value === 'string' ? node.value : ''
}

const noLongShell: Rule = {
  create(context) {
    const check = (node: Node): void => {
      const text = textOf(node)
      const lines = text.split('\n').filter((line) => line !== '')
      if (lines.length > maxShellLines && shellSyntax.test(text))
        context.report({
          node,
          message: 'Move this shell program to a file, and load it with readShellFile.'
        })
    }
    return { TemplateLiteral: check, ArrayExpression: check }
  }
}

const plugin: { readonly meta: { readonly name: string }; readonly rules: Readonly<Record<string, Rule>> } = {
  meta: { name: 'violin' },
  rules: {
    'no-literal-spread': noLiteralSpread,
    'no-long-shell': noLongShell,
    'one-declaration': oneDeclaration
  }
}

export default plugin
