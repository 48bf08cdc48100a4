// Writes dist/bundles: the command-line tools, the server's child processes and its checkpoint thread, each as a few
// files. Node loads a bundle in about half the time that its separate modules take.

import { readFileSync, rmSync } from 'node:fs'
import { basename, dirname, isAbsolute, join, relative } from 'node:path'
import { rollup } from 'rollup'

const CHILD_PROCESSES = [
  'archive/writer-main.js',
  'integrity/walk-main.js',
  'replication/copy-main.js',
  'replication/snapshot-main.js',
  'server/import/import-main.js',
]
const CHECKPOINT_THREAD = 'storage/checkpoint/checkpoint-writer.js'
const PROGRAMS = [...CHILD_PROCESSES, CHECKPOINT_THREAD]
const PROGRAM_NAME = /'(\.[^']*(?:-main|\/checkpoint-writer)\.js)'(?=, import\.meta\.url)/g

const relativePath = (from, to) => relative(dirname(from), to).replaceAll('\\', '/')

/** A rollup plugin that replaces each program's path with the path of its bundle, and keeps line numbers. */
export const bundledChildren = dist => ({
  name: 'bundled-children',
  transform(code, id) {
    const toBundle = (_, name) => {
      if (!PROGRAMS.includes(relative(dist, join(id, '..', name)))) this.error(`${name} has no bundle`)
      return `'${relativePath(id, join(dist, 'bundles', basename(name)))}'`
    }
    return { code: code.replace(PROGRAM_NAME, toBundle), map: null }
  },
})

export async function buildBundles(dist) {
  const directory = join(dist, 'bundles')
  rmSync(directory, { recursive: true, force: true })
  // The server's bundle recognizes the errors of a tool by their classes, so both must use the same module.
  const errors = join(dist, 'base/errors.js')
  const modules = {
    name: 'modules',
    load: id => ({ code: readFileSync(id, 'utf8'), map: readFileSync(`${id}.map`, 'utf8') }),
    // Modules locate Lua scripts, the addon and worker files relative to their own place.
    resolveImportMeta: (property, { chunkId, moduleId }) =>
      property === 'url'
        ? `new URL('${relativePath(join(directory, chunkId), moduleId)}', import.meta.url).href`
        : null,
  }
  // The thread shares no chunk with the others, so that it loads from one file.
  for (const entries of [['cli/tools.js', ...CHILD_PROCESSES], [CHECKPOINT_THREAD]]) {
    const bundle = await rollup({
      input: entries.map(path => join(dist, path)),
      external: id => (isAbsolute(id) ? id === errors : !id.startsWith('.')),
      treeshake: false,
      plugins: [modules, bundledChildren(dist)],
    })
    await bundle.write({
      dir: directory,
      paths: { [errors]: '../base/errors.js' },
      sourcemap: 'hidden',
      sourcemapExcludeSources: true,
    })
  }
}
