// A temporary copy of the checkout, with its uncommitted changes, in which one fault at a time is planted.

import { execFileSync } from 'node:child_process'
import { cpSync, existsSync, mkdirSync, readdirSync, readFileSync, rmSync, symlinkSync } from 'node:fs'
import { join } from 'node:path'
import { transformSync } from 'esbuild'
import { ROOT } from '../support/sources.js'
import type { Fault } from './faults.js'
import { runGroup } from './processes.js'

/** What scripts/build.mjs writes. */
const BUILT = ['dist', 'client/dist', 'shared/dist', 'examples/node_modules']

/** Throws git's message if the patch does not apply. */
export function gitApply(root: string, { patch }: Fault, ...flags: string[]): void {
  // Inside another repository, git would skip the patch's paths and report success.
  const env = { ...process.env, GIT_CEILING_DIRECTORIES: join(root, '..') }
  execFileSync('git', ['apply', ...flags], { cwd: root, env, input: patch, stdio: 'pipe' })
}

/** Listed once, so that all copies are alike even if the checkout changes during a run. */
let checkoutFiles: string[] | undefined

function listFiles(): string[] {
  const args = ['ls-files', '-z', '--cached', '--others', '--exclude-standard']
  return execFileSync('git', args, { cwd: ROOT, encoding: 'utf8', maxBuffer: Infinity }).split('\0').filter(Boolean)
}

function copyPaths(from: string, to: string, paths: readonly string[]): void {
  for (const path of paths) {
    rmSync(join(to, path), { recursive: true, force: true })
    if (existsSync(join(from, path))) cpSync(join(from, path), join(to, path), { recursive: true })
  }
}

/** The packages are shared, except the workspaces, which must be the copy's own. */
function linkPackages(root: string): void {
  mkdirSync(join(root, 'node_modules'))
  for (const name of readdirSync(join(ROOT, 'node_modules'))) {
    const workspace = /^millrace-(client|shared)$/.exec(name)?.[1]
    const target = workspace === undefined ? join(ROOT, 'node_modules', name) : `../${workspace}`
    if (name !== '.cache') symlinkSync(target, join(root, 'node_modules', name))
  }
}

export class Copy {
  readonly root: string
  readonly #source: string
  #hasBuilt = false

  /** @param source the checkout, or a copy of it without a fault */
  constructor(source: string, root: string) {
    this.root = root
    this.#source = source
    copyPaths(source, root, [...(checkoutFiles ??= listFiles()), ...BUILT, 'native/build'])
    linkPackages(root)
  }

  /** Runs `work` with the fault in the sources. Afterwards the sources and the build are without it again. */
  async withFault<T>(fault: Fault, work: () => Promise<T>): Promise<T> {
    gitApply(this.root, fault)
    try {
      // Every test would fail on a syntax error.
      if (fault.file.endsWith('.ts')) transformSync(readFileSync(join(this.root, fault.file)), { loader: 'ts' })
      return await work()
    } finally {
      copyPaths(this.#source, this.root, [fault.file, ...(this.#hasBuilt ? BUILT : [])])
      this.#hasBuilt = false
    }
  }

  /** Builds at most once for each fault. */
  async build(): Promise<void> {
    if (this.#hasBuilt) return
    this.#hasBuilt = true
    const { status, output } = await runGroup(['scripts/build.mjs', '--no-check'], this.root, process.env)
    if (status !== 0) throw new Error(`the build failed:\n${output}`)
  }
}
