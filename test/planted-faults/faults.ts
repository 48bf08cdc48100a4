// Reads the patches. Each begins with a sentence that says what the mistake is, and a line `Near: PATH…` with the test
// files or folders to try first.

import { basename } from 'node:path'
import { filesIn, textOf } from '../support/sources.js'

export interface Fault {
  readonly name: string
  readonly near: readonly string[]
  /** The one source file that the patch changes. */
  readonly file: string
  readonly patch: string
}

export function parseFault(name: string, patch: string): Fault {
  const near = /^\S.*\.\nNear: (\S.*)\n/.exec(patch)?.[1].trim().split(/ +/)
  if (near === undefined) throw new Error(`${name} must begin with a sentence and a line 'Near: PATH…'`)
  const files = Array.from(patch.matchAll(/^\+\+\+ b\/(\S+)/gm), ([, file]) => file)
  if (files.length !== 1 || !/^(src|client\/(src|lua))\/.*\.(ts|lua)$/.test(files[0])) {
    throw new Error(`${name} must change one TypeScript or Lua file of the server or the libraries`)
  }
  return { name, near, file: files[0], patch }
}

/** The faults with these names, or all if there are none. */
export function readFaults(names: readonly string[] = []): Fault[] {
  const paths = new Map(filesIn('test/planted-faults', ['.patch']).map(path => [basename(path, '.patch'), path]))
  return Array.from(new Set(names.length > 0 ? names : paths.keys()), name => {
    const path = paths.get(name)
    if (path === undefined) throw new Error(`test/planted-faults/ has no ${name}.patch`)
    return parseFault(name, textOf(path))
  })
}
