// Rewrites a release's test file so that it imports public names from the package, and has no case that needs a
// private name.

import type {
  CallExpression,
  Identifier,
  ImportDeclaration,
  Node,
  PropertyAssignment,
  SourceFile,
  TypeChecker,
} from 'typescript'
import { descendants, edited, ts } from './edits.js'

/** Returns the module that provides an imported name from now on, or undefined if the name is private. */
export type Provider = (module: string, name: string) => string | undefined

export interface PublicUse {
  readonly text: string
  /** Whether any statement that remains uses tap. */
  readonly hasCases: boolean
  /** The titles of the cases that were removed for a private name. */
  readonly privateCases: readonly string[]
  /** Those of the `unwanted` titles that the file has. */
  readonly omitted: readonly string[]
}

/** The name that a Provider gets for a namespace import. */
const ALL_NAMES = '*'

const isCase = (node: Node): node is CallExpression =>
  ts.isCallExpression(node) && ['t.test', 'onEachDeployment'].includes(node.expression.getText())

function titleOf(call: CallExpression): string {
  const title = call.arguments.find(argument => argument.getText() !== 't')!
  return ts.isStringLiteralLike(title) ? title.text : title.getText()
}

function checkerOf(source: SourceFile): TypeChecker {
  const options = { noLib: true, noResolve: true, types: [] }
  const host = { ...ts.createCompilerHost(options), getSourceFile: () => source }
  return ts.createProgram([source.fileName], options, host).getTypeChecker()
}

/** Gives each name an import of its own, and returns the private names. */
function redirect(statement: ImportDeclaration, provider: Provider, edits: Map<Node, string>): Node[] {
  const module = statement.moduleSpecifier.getText().slice(1, -1)
  const { namedBindings, name, isTypeOnly } = statement.importClause ?? {}
  if (namedBindings === undefined || name !== undefined) return []
  const [lines, hidden]: [string[], Node[]] = [[], []]
  for (const binding of ts.isNamedImports(namedBindings) ? namedBindings.elements : [namedBindings]) {
    const isNamed = ts.isImportSpecifier(binding)
    const from = provider(module, isNamed ? (binding.propertyName ?? binding.name).text : ALL_NAMES)
    const clause = isNamed ? `{ ${binding.getText()} }` : binding.getText()
    if (from !== undefined) lines.push(`import ${isTypeOnly ? 'type ' : ''}${clause} from '${from}';`)
    else if (!ts.isTypeOnlyImportDeclaration(binding)) hidden.push(binding)
  }
  edits.set(statement, lines.join(' '))
  return hidden
}

/**
 * A use of a private name removes the innermost case around it, or else its top-level statement. Whatever that
 * statement declares is then private too.
 * @param unwanted titles of further cases to remove
 */
export function publicUse(text: string, provider: Provider, unwanted: readonly string[] = []): PublicUse {
  const source = ts.createSourceFile('/file.ts', text, ts.ScriptTarget.Latest, true)
  const checker = checkerOf(source)
  const edits = new Map<Node, string>()
  const imports = source.statements.filter(ts.isImportDeclaration)
  const removed = new Set(imports.flatMap(statement => redirect(statement, provider, edits)))
  const isRemoved = (node: Node): boolean => ts.findAncestor(node, outer => removed.has(outer)) !== undefined
  const remove = (node: Node): void => {
    removed.add(node)
    edits.set(node, isCase(node) ? 'undefined' : ';')
  }
  const declarationsOf = (name: Identifier) =>
    (checker.getShorthandAssignmentValueSymbol(name.parent) ?? checker.getSymbolAtLocation(name))?.declarations ?? []

  const nodes = source.statements.flatMap(node => (ts.isImportDeclaration(node) ? [] : descendants(node)))
  const cases = nodes.filter(isCase)
  const omitted = cases.filter(call => unwanted.includes(titleOf(call)))
  omitted.forEach(remove)
  // Some files list their cases in an object, by title.
  const rowTitleOf = ({ name }: PropertyAssignment): string => (ts.isStringLiteral(name) ? name.text : '')
  const omittedRows = nodes.filter(ts.isPropertyAssignment).filter(row => unwanted.includes(rowTitleOf(row)))
  for (const row of omittedRows) {
    removed.add(row)
    edits.set(row, '...{}')
  }
  const names = nodes.filter(ts.isIdentifier).filter(name => !ts.isPartOfTypeNode(name))
  for (let before = 0; removed.size > before;) {
    before = removed.size
    for (const name of names) {
      if (isRemoved(name) || !declarationsOf(name).some(isRemoved)) continue
      remove(ts.findAncestor(name, outer => isCase(outer) || outer.parent === source)!)
    }
  }
  const isTesting = (node: Node): node is Identifier =>
    ts.isIdentifier(node) &&
    node.text === 't' &&
    !ts.isParameter(node.parent) &&
    !['t.teardown', 't.setTimeout'].includes(node.parent.getText()) &&
    !isRemoved(node)
  // A group that has lost all its cases would assert nothing.
  for (const group of cases.toReversed()) {
    const body = descendants(group.arguments.at(-1)!)
    if (body.some(isCase) && !body.some(isTesting)) remove(group)
  }
  return {
    text: edited(text, edits),
    hasCases: names.some(name => isTesting(name) && declarationsOf(name).some(ts.isImportClause)),
    privateCases: cases.filter(call => isRemoved(call) && !omitted.includes(call)).map(titleOf),
    omitted: [...omitted.map(titleOf), ...omittedRows.map(rowTitleOf)],
  }
}
