/** The project's own rules for oxlint. They reject idioms whose only effect is that the formatter prints fewer lines. */

interface Node {
  readonly type: string
  readonly parent: Node
  readonly expression?: Node
  readonly argument?: Node
  readonly id?: Node
  readonly init?: Node | null
  readonly elements?: readonly (Node | null)[]
  readonly declarations?: readonly Node[]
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

const plugin: { readonly meta: { readonly name: string }; readonly rules: Readonly<Record<string, Rule>> } = {
  meta: { name: 'violin' },
  rules: { 'no-literal-spread': noLiteralSpread, 'one-declaration': oneDeclaration }
}

export default plugin
