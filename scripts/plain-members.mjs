// Turns the #private members of compiled classes into plain ones with names of their own. The compiler has checked who
// uses them; V8 would check again at each call, and box every number in a field that began as undefined.
// Also turns `const [a, b] = [x, y]` into `const a = x, b = y`, which needs no array and no iterator.

import { parseAst } from 'rollup/parseAst'

const childrenOf = node =>
  Object.values(node)
    .flat()
    .filter(child => child?.type !== undefined)
    .sort((a, b) => a.start - b.start)

/**
 * @param {string} code a module in JavaScript
 * @param {string} tag letters and digits that no other module has: a subclass may have members of the same names
 */
export function withPlainMembers(code, tag) {
  let plain = ''
  let copied = 0
  const replaceSpan = (from, to, text) => {
    plain += code.slice(copied, from) + text
    copied = to
  }
  const replace = (node, text) => replaceSpan(node.start, node.end, text)
  // Stack traces need the line breaks.
  const replaceSyntax = (from, to, text) => replaceSpan(from, to, text + code.slice(from, to).replace(/[^\n]/g, ''))
  const splitDeclaration = (node, classes) => {
    let from = node.start
    for (const [i, value] of node.init.elements.entries()) {
      // A sequence needs its parentheses, which lie outside its node.
      const [open, close] = value.type === 'SequenceExpression' ? '()' : ['', '']
      replaceSyntax(from, value.start, `${i === 0 ? '' : ', '}${node.id.elements[i].name} = ${open}`)
      visit(value, node, classes)
      replaceSpan(value.end, value.end, close)
      from = value.end
    }
    replaceSyntax(from, node.end, '')
  }
  /** @param classes the bodies of the classes around `node`, the innermost first */
  const visit = (node, parent, classes) => {
    if (declaresPairwise(node, parent)) return splitDeclaration(node, classes)
    if (isSetByConstructor(node, parent, code)) return replace(node, '')
    if (node.type === 'PrivateIdentifier') {
      const owner = classes.find(({ body }) =>
        body.some(({ key }) => key?.type === node.type && key.name === node.name),
      )
      const name = `${node.name}$${tag}_${owner.start}`
      return replace(node, parent.type === 'BinaryExpression' ? `'${name}'` : name)
    }
    // A shorthand property is its own key and value.
    for (const child of node.shorthand ? [node.value] : childrenOf(node))
      visit(child, node, node.type === 'ClassBody' ? [node, ...classes] : classes)
  }
  visit(parseAst(code), undefined, [])
  return plain + code.slice(copied)
}

/** Whether it is the bare declaration of a private field that every run of the constructor gives a value. */
function isSetByConstructor(node, parent, code) {
  if (node.type !== 'PropertyDefinition' || node.key.type !== 'PrivateIdentifier' || node.value) return false
  const statements = parent.body.find(({ kind }) => kind === 'constructor')?.value.body.body ?? []
  return statements.some(({ start }) => code.startsWith(`this.#${node.key.name} = `, start))
}

/** Whether it declares plain names from an array literal with one value for each. */
function declaresPairwise(node, parent) {
  if (node.type !== 'VariableDeclarator' || node.id.type !== 'ArrayPattern') return false
  // A `var` can be read by a later value before it is set.
  if (node.init?.type !== 'ArrayExpression' || parent.kind === 'var') return false
  const [names, values] = [node.id.elements, node.init.elements]
  const isName = one => one?.type === 'Identifier'
  const isValue = one => one !== null && one.type !== 'SpreadElement'
  return names.length > 0 && names.length === values.length && names.every(isName) && values.every(isValue)
}
