// Turns the #private members of compiled classes into plain ones with names of their own. The compiler has checked who
// uses them; V8 would check again at each call, and box every number in a field that began as undefined.

import ts from 'typescript'

/**
 * @param {string} code a module in JavaScript
 * @param {string} tag letters and digits that no other module has: a subclass may have members of the same names
 */
export function withPlainMembers(code, tag) {
  const file = ts.createSourceFile('module.js', code, ts.ScriptTarget.Latest, true)
  let plain = ''
  let copied = 0
  const replace = (node, text) => {
    plain += code.slice(copied, node.getStart()) + text
    copied = node.end
  }
  const visit = node => {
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
