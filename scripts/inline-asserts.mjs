// Makes `assert(condition, message)` a test in place that calls only when it fails. V8 inlines so many bytes into a
// function and no more: on the long paths asserts stayed calls, and some built their message each time.
// Used by: build.mjs.

import ts from 'typescript'

/** @param {string} code a module in JavaScript, whose `assert` is that of base/assert */
export function withInlineAsserts(code) {
  const file = ts.createSourceFile('module.js', code, ts.ScriptTarget.Latest, true)
  let inlined = ''
  let copied = 0
  const visit = node => {
    const isAssert = ts.isCallExpression(node) && node.expression.getText() === 'assert'
    if (!isAssert || !ts.isExpressionStatement(node.parent)) return ts.forEachChild(node, visit)
    const [condition, message] = node.arguments.map(argument => argument.getText())
    inlined += `${code.slice(copied, node.getStart())}void ((${condition}) || assert(false, ${message}))`
    copied = node.end
  }
  visit(file)
  return inlined + code.slice(copied)
}
