/**
 * The lint rule against handlers that drop an error without looking at it
 * (docs/internals/logging.md).
 */

const message = 'Name the expected errors with `ignore` or `ignoring` (docs/internals/logging.md).'

const isUnnamed = (parameter) => !parameter || parameter.name?.startsWith('_')

const namedCatch = {
  create(context) {
    const checkHandler = (node) => {
      if (node?.params !== undefined && isUnnamed(node.params[0])) context.report({ node, message })
    }
    return {
      CatchClause(node) {
        if (isUnnamed(node.param)) context.report({ node, message })
      },
      'CallExpression[callee.property.name="catch"]': (node) => checkHandler(node.arguments[0]),
      'CallExpression[callee.property.name="then"]': (node) => checkHandler(node.arguments[1]),
      'ExpressionStatement > * > CallExpression[callee.property.name="allSettled"]': (node) =>
        context.report({ node, message }),
    }
  },
}

export default { meta: { name: 'errors' }, rules: { 'named-catch': namedCatch } }
