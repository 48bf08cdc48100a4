// Lists a directory tree. The option `recursive` of readdirSync() does nothing in Node 20.0.

import { readdirSync } from 'node:fs'
import { join } from 'node:path'

/** The paths of all files and directories below `directory`, relative to it. */
export function listTree(directory) {
  return readdirSync(directory, { withFileTypes: true }).flatMap(entry => [
    entry.name,
    ...(entry.isDirectory() ? listTree(join(directory, entry.name)).map(path => join(entry.name, path)) : []),
  ])
}
