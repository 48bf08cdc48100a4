// The releases of scripts/releases.json, and their files from the history of the repository.

import { execFileSync } from 'node:child_process'
import { existsSync, mkdirSync, readdirSync, readFileSync, statSync, symlinkSync } from 'node:fs'
import { join } from 'node:path'
import { ROOT, textOf } from '../../support/sources.js'

export interface Release {
  readonly version: string
  readonly commit: string
  /** The files and directories of that commit that use the package as a program would. */
  readonly libraryTests?: readonly string[]
}

/** Maps each name under which a program imports the package to a file. */
export type EntryPoints = ReadonlyMap<string, string>

/** The oldest release comes first. */
export const RELEASES: readonly Release[] = JSON.parse(textOf('scripts/releases.json'))

export const filesAt = (path: string): string[] =>
  statSync(path).isDirectory() ? readdirSync(path).flatMap(name => filesAt(join(path, name))) : [path]

/** Writes the release's files to `directory`, where they use this checkout's packages. */
export function unpack({ commit }: Release, directory: string, paths: readonly string[]): void {
  mkdirSync(directory, { recursive: true })
  const input = execFileSync('git', ['archive', commit, ...paths], { cwd: ROOT, maxBuffer: Infinity })
  execFileSync('tar', ['x'], { cwd: directory, input })
  symlinkSync(join(ROOT, 'node_modules'), join(directory, 'node_modules'))
}

/** The source files of an unpacked release's entry points. */
export function entryPointsOf(directory: string): EntryPoints {
  const { name, exports } = JSON.parse(readFileSync(join(directory, 'package.json'), 'utf8'))
  const entries = new Map<string, string>()
  for (const path of Object.keys(exports).filter(path => !path.endsWith('.json'))) {
    const source = join(directory, path === '.' ? 'src' : 'src/sdk', path, 'index.ts')
    if (!existsSync(source)) throw new Error(`the export ${path} has no source at ${source}`)
    entries.set(join(name, path), source)
  }
  return entries
}
