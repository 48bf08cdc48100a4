// Turns the #private members of compiled classes into plain ones with names of their own. The compiler has checked who
// uses them; V8 would check again at each call, and box every number in a field that began as undefined.
// Also turns `const [a, b] = [x, y]` into `const a = x, b = y`, which needs no array and no iterator.

import ts from 'typescript'

/**
 * @param {string} code a module in JavaScript
 * @param {string} tag letters and digits that no other module has: a subclass may have members of the same names
 */
export function withPlainMembers(code, tag) {
  const file = ts.createSourceFile('module.js', code, ts.ScriptTarget.Latest, true)
  let plain = ''
  let copied = 0
  const replaceSpan = (from, to, text) => {
    plain += code.slice(copied, from) + text
    copied = to
  }
  const replace = (node, text) => replaceSpan(node.getStart(), node.end, text)
  // Stack traces need the line breaks.
  const replaceSyntax = (from, to, text) => replaceSpan(from, to, text + code.slice(from, to).replace(/[^\n]/g, ''))
  const splitDeclaration = node => {
    let from = node.getStart()
    for (const [i, value] of node.initializer.elements.entries()) {
      replaceSyntax(from, value.getStart(), `${i === 0 ? '' : ', '}${node.name.elements[i].getText()} = `)
      visit(value)
      from = value.end
    }
    replaceSyntax(from, node.end, '')
  }
  const visit = node => {
    if (declaresPairwise(node)) return splitDeclaration(node)
    if (isSetByConstructor(node)) return replace(node, '')
    if (!ts.isPrivateIdentifier(node)) return ts.forEachChild(node, visit)
    const declares = one => ts.isClassLike(one) && one.members.some(({ name }) => name?.getText() === node.text)
    const name = `${node.text.slice(1)}$${tag}_${ts.findAncestor(node, declares).pos}`
    replace(node, ts.isBinaryExpression(node.parent) ? `'${name}'` : name)
  }
  visit(file)
  return plain + code.slice(copied)
}

/** Whether it is the bare declaration of a private field that every run of the constructor gives a value. */
function isSetByConstructor(node) {
  if (!ts.isPropertyDeclaration(node) || !ts.isPrivateIdentifier(node.name) || node.initializer) return false
  const statements = node.parent.members.find(ts.isConstructorDeclaration)?.body.statements ?? []
  return statements.some(statement => statement.getText().startsWith(`this.${node.name.text} = `))
}

/** Whether it declares plain names from an array literal with one value for each. */
function declaresPairwise(node) {
  if (!ts.isVariableDeclaration(node) || !ts.isArrayBindingPattern(node.name) || !node.initializer) return false
  // A `var` can be read by a later value before it is set.
  if (!ts.isArrayLiteralExpression(node.initializer) || (node.parent.flags & ts.NodeFlags.BlockScoped) === 0)
    return false
  const [names, values] = [node.name.elements, node.initializer.elements]
  const isName = one => ts.isBindingElement(one) && ts.isIdentifier(one.name) && !one.initializer && !one.dotDotDotToken
  const isValue = one => !ts.isSpreadElement(one) && !ts.isOmittedExpression(one)
  return names.length > 0 && names.length === values.length && names.every(isName) && values.every(isValue)
}
