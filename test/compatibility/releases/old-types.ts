// Checks that the new type declarations accept the programs that a release's declarations accepted.
//
// A class with private members is compatible only with itself, so the two sets cannot be compared directly. The probes
// use a copy of the old declarations instead, in which each mention of a public name means the checked build's type.
// A failing probe counts only if it compiles when the checked build is the release itself.

import { mkdirSync, writeFileSync } from 'node:fs'
import { dirname, join, relative } from 'node:path'
import type { CompilerOptions, Declaration, Node, Program, SourceFile, Symbol as Name } from 'typescript'
import { ROOT } from '../../support/sources.js'
import { descendants, edited, ts } from './edits.js'
import type { EntryPoints } from './history.js'
import { PRELUDE, Probes } from './type-probes.js'
import type { Probe } from './type-probes.js'

export interface TypeCheck {
  /** The number of exports whose probes all compile. */
  readonly passed: number
  readonly probes: number
  /** Maps the name of each probe that fails to its code and the compiler's message. */
  readonly failures: ReadonlyMap<string, string>
}

interface Export {
  readonly specifier: string
  readonly name: string
  readonly symbol: Name
}

const OPTIONS: CompilerOptions = {
  strict: true,
  module: ts.ModuleKind.NodeNext,
  lib: ['lib.es2023.d.ts'],
  types: ['node'],
  typeRoots: [join(ROOT, 'node_modules/@types')],
}
const SUFFIX = '$released'
const packageFiles = new Map<string, SourceFile | undefined>()

/** The files of other packages are parsed once for all programs. */
function compile(files: Iterable<string>, more: CompilerOptions = {}): Program {
  const options = { ...OPTIONS, ...more }
  const host = ts.createCompilerHost(options, true)
  const parse = host.getSourceFile
  host.getSourceFile = (path, target) => {
    if (!path.includes('/node_modules/')) return parse(path, target)
    if (!packageFiles.has(path)) packageFiles.set(path, parse(path, target))
    return packageFiles.get(path)
  }
  return ts.createProgram([...files], options, host)
}

function write(path: string, text: string): void {
  mkdirSync(dirname(path), { recursive: true })
  writeFileSync(path, text)
}

/** Emits only the declarations that the entry points reach, which are a small part of the server's. */
function emitDeclarations(sources: EntryPoints, rootDir: string, outDir: string): EntryPoints {
  const flags = { declaration: true, emitDeclarationOnly: true, noCheck: true }
  const program = compile(sources.values(), { ...flags, rootDir, outDir })
  const reached = new Set(sources.values())
  for (const source of reached) {
    program.emit(program.getSourceFile(source), (path, text) => {
      write(path, text)
      for (const { fileName } of ts.preProcessFile(text).importedFiles) {
        if (fileName.startsWith('.')) reached.add(join(dirname(source), fileName.replace(/js$/, 'ts')))
      }
    })
  }
  const outputOf = (source: string): string => join(outDir, relative(rootDir, source).replace(/ts$/, 'd.ts'))
  return new Map(Array.from(sources, ([specifier, source]) => [specifier, outputOf(source)]))
}

function exportsOf(program: Program, entries: EntryPoints): Export[] {
  const checker = program.getTypeChecker()
  return [...entries].flatMap(([specifier, path]) =>
    checker.getExportsOfModule(checker.getSymbolAtLocation(program.getSourceFile(path)!)!).map(symbol => ({
      specifier,
      name: symbol.name,
      symbol: symbol.flags & ts.SymbolFlags.Alias ? checker.getAliasedSymbol(symbol) : symbol,
    })),
  )
}

/** Renames each public declaration, imports its name from the package, and drops what makes a class nominal. */
function comparableCopy(source: SourceFile, exports: readonly Export[]): string {
  const edits = new Map<Node, string>()
  const imports = new Map<Name, string>()
  for (const { specifier, name, symbol } of exports) {
    if (symbol.declarations![0].getSourceFile() !== source) continue
    for (const declaration of symbol.declarations!)
      edits.set(ts.getNameOfDeclaration(declaration)!, symbol.name + SUFFIX)
    imports.set(symbol, `import { ${name} as ${symbol.name} } from '${specifier}'; export { ${symbol.name} }`)
  }
  for (const member of descendants(source).filter(ts.isClassElement)) {
    const isHidden =
      ts.getCombinedModifierFlags(member as Declaration) & ts.ModifierFlags.NonPublicAccessibilityModifier
    if (isHidden || (member.name && ts.isPrivateIdentifier(member.name))) edits.set(member, '')
  }
  return [edited(source.text, edits), ...imports.values()].join('\n')
}

/** Maps each line of `file` that does not compile against `build` to the compiler's message. */
function errorsIn(file: string, build: EntryPoints): Map<number, string> {
  const paths = Object.fromEntries(Array.from(build, ([specifier, path]) => [specifier, [path]]))
  const program = compile([file], { paths })
  const source = program.getSourceFile(file)!
  const [malformed] = program.getSyntacticDiagnostics()
  if (malformed) throw new Error(ts.formatDiagnostic(malformed, ts.createCompilerHost(OPTIONS)))
  const errors = new Map<number, string>()
  for (const { start, messageText } of program.getSemanticDiagnostics(source)) {
    errors.set(source.getLineAndCharacterOfPosition(start!).line, ts.flattenDiagnosticMessageText(messageText, '\n'))
  }
  const importError = errors.get(0)
  if (importError !== undefined) throw new Error(`the probes cannot import the package: ${importError}`)
  return errors
}

/** The declarations to which this checkout's package.json leads a program. */
export function builtDeclarations(specifiers: Iterable<string>): EntryPoints {
  const resolve = (specifier: string): string => {
    const [from, mode] = [join(ROOT, 'program.ts'), ts.ModuleKind.ESNext] as const
    const { resolvedModule } = ts.resolveModuleName(specifier, from, OPTIONS, ts.sys, undefined, undefined, mode)
    if (resolvedModule === undefined) throw new Error(`the build has no declarations for ${specifier}`)
    return resolvedModule.resolvedFileName
  }
  return new Map(Array.from(specifiers, specifier => [specifier, resolve(specifier)]))
}

/** @param directory holds the release's `sources`, and takes the generated files */
export function checkTypes(directory: string, sources: EntryPoints, build: EntryPoints): TypeCheck {
  const [emitted, copies, file] = ['emitted', 'copies', 'probes.ts'].map(name => join(directory, name))
  const released = emitDeclarations(sources, directory, emitted)
  const program = compile(released.values())
  const exports = exportsOf(program, released)
  const copyOf = ({ fileName }: SourceFile): string => join(copies, relative(emitted, fileName))
  for (const source of program.getSourceFiles()) {
    if (source.fileName.startsWith(emitted)) write(copyOf(source), comparableCopy(source, exports))
  }

  const generator = new Probes(program.getTypeChecker())
  const header = new Set([PRELUDE])
  const namespaceOf = (module: string, prefix: string): string => {
    const name = `${prefix}_${module.replace(/\W/g, '_')}`
    header.add(`import * as ${name} from '${module}'`)
    return name
  }
  const probes = exports.flatMap(owner => {
    const { specifier, name, symbol } = owner
    const copy = copyOf(symbol.declarations![0].getSourceFile()).replace(/d\.ts$/, 'js')
    const was = `${namespaceOf(`./${relative(directory, copy)}`, 'was')}.${symbol.name}${SUFFIX}`
    const pair = { was, now: `${namespaceOf(specifier, 'now')}.${name}` }
    const found: Probe[] = [...generator.ofExport(symbol, `types > ${specifier} > ${name}`, pair)]
    return found.map(([name, code]) => ({ owner, name, code }))
  })
  const errorsAgainst = (entries: EntryPoints, isWanted: (line: number) => boolean) => {
    const lines = probes.map(({ code }, i) => (isWanted(i + 1) ? `;() => { ${code} }` : ''))
    write(file, [[...header].join('; '), ...lines].join('\n'))
    return errorsIn(file, entries)
  }
  const after = errorsAgainst(build, () => true)
  const before = errorsAgainst(released, line => after.has(line))
  const valid = probes.map((probe, i) => ({ ...probe, error: after.get(i + 1) })).filter((_, i) => !before.has(i + 1))
  const unchecked = exports.find(one => !valid.some(({ owner }) => owner === one))
  if (unchecked !== undefined) throw new Error(`no probe covers ${unchecked.name} of ${unchecked.specifier}`)
  const failed = valid.filter(({ error }) => error !== undefined)
  return {
    passed: exports.length - new Set(failed.map(({ owner }) => owner)).size,
    probes: valid.length,
    failures: new Map(failed.map(({ name, code, error }) => [name, `${code}\n${error}`])),
  }
}
