// Makes stack traces of the built program name TypeScript sources. Node's --enable-source-maps does not cover a
// vm.Script and reads every map at startup; here a module's map is read when a trace first passes through it.

import { readFileSync } from 'node:fs'
import { SourceMap } from 'node:module'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'

/** From `bundleLine` on, the bundle's lines are those of `module` from `moduleLine` on. All lines count from 0. */
export type LineRun = readonly [bundleLine: number, module: string, moduleLine: number]

/** What scripts/plain-members.mjs appends to the names of private members. */
const MEMBER_SUFFIX = /\$\d+_\d+/g

class FrameMapper {
  readonly #dist: string
  readonly #bundle: string
  readonly #modules = new Map<string, { map: SourceMap; indents: number[] }>()
  #runs: readonly LineRun[] | undefined

  constructor(dist: string) {
    this.#dist = dist
    this.#bundle = join(dist, 'program.js')
  }

  format(frame: NodeJS.CallSite): string {
    const text = String(frame)
    const [name, line, column] = [frame.getFileName(), frame.getLineNumber(), frame.getColumnNumber()]
    if (!name || !line || !column) return text
    try {
      const path = name.startsWith('file:') ? fileURLToPath(name) : name
      if (!path.startsWith(this.#dist)) return text
      const source = path === this.#bundle ? this.#inBundle(line - 1) : this.#inModule(path, line - 1, column - 1)
      if (source === undefined) return text
      return text.replace(`${name}:${line}:${column}`, () => source).replace(MEMBER_SUFFIX, '')
    } catch {
      // An unreadable map must not hide the error that is being reported.
      return text
    }
  }

  /** Bundling renames identifiers, so only the line is reliable. */
  #inBundle(line: number): string | undefined {
    this.#runs ??= JSON.parse(readFileSync(`${this.#bundle}.lines`, 'utf8')) as LineRun[]
    const run = this.#runs.findLast(([first]) => first <= line)
    if (run === undefined) return undefined
    const [bundleLine, module, moduleLine] = run
    return this.#inModule(join(this.#dist, module), moduleLine + line - bundleLine)
  }

  #inModule(path: string, line: number, column?: number): string | undefined {
    let module = this.#modules.get(path)
    if (module === undefined) {
      const map = new SourceMap(JSON.parse(readFileSync(`${path}.map`, 'utf8')))
      const lines = readFileSync(path, 'utf8').split('\n')
      module = { map, indents: lines.map(text => text.search(/\S|$/)) }
      this.#modules.set(path, module)
    }
    const entry = module.map.findEntry(line, column ?? module.indents[line])
    if (!('originalSource' in entry)) return undefined
    return `${join(dirname(path), entry.originalSource)}:${entry.originalLine + 1}:${entry.originalColumn + 1}`
  }
}

/** Applies to every error of this thread. @param dist the build's directory, with a trailing slash */
export function mapStackTraces(dist: string): void {
  const mapper = new FrameMapper(dist)
  // Node's own formatter, where it is exposed, adds the error's code.
  const heading = Error.prepareStackTrace ?? ((error: Error) => Error.prototype.toString.call(error))
  Error.prepareStackTrace = (error, frames) =>
    [heading(error, []), ...frames.map(frame => mapper.format(frame))].join('\n    at ')
}
