// Joins the compiled modules of src/ into one script with its bytecode, and leaves a re-export in each one's place.
// A test that starts a server in its own process then loads one file where it would load six hundred.

import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { Script } from 'node:vm'
import { build } from 'esbuild'

const EXPORT_LIST = /^export \{([^}]*)\};$/m
const EXPORT_ALL = /^export \* from .*$/gm

const LOADER = `
import { readFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { fileURLToPath } from 'node:url'
import { Script } from 'node:vm'

const filename = fileURLToPath(new URL('sources.js', import.meta.url))
const script = new Script(readFileSync(filename, 'utf8'), { filename, cachedData: readFileSync(filename + '.v8') })
export const modules = script.runInThisContext()(createRequire(import.meta.url), {})
`

/** A module still runs when it is first imported, and not before. @param modules paths inside `folder` */
export async function bundleSources(modules, folder) {
  const table = modules.map(path => `() => require(${JSON.stringify(path)})`)
  const { outputFiles } = await build({
    stdin: { contents: `module.exports = [${table.join(',\n')}]`, resolveDir: folder },
    bundle: true,
    platform: 'node',
    format: 'cjs',
    packages: 'external',
    keepNames: true,
    // import.meta.resolve is called only under tsx.
    logOverride: { 'empty-import-meta': 'silent' },
    supported: { 'dynamic-import': false },
    banner: { js: "(function (require, module) { 'use strict';" },
    footer: { js: 'return module.exports })' },
    write: false,
  })
  const filename = join(folder, 'sources.js')
  writeFileSync(filename, outputFiles[0].text)
  writeFileSync(`${filename}.v8`, new Script(outputFiles[0].text, { filename }).createCachedData())
  const loader = join(folder, 'load-sources.js')
  writeFileSync(loader, LOADER)
  for (const [i, path] of modules.entries()) writeFileSync(path, reexports(readFileSync(path, 'utf8'), loader, i))
}

function reexports(code, loader, index) {
  const names = (EXPORT_LIST.exec(code)?.[1] ?? '').match(/[\w$]+(?=\s*(,|$))/g) ?? []
  return [
    `import { modules } from ${JSON.stringify(pathToFileURL(loader))}`,
    `export const { ${names.join(', ')} } = modules[${index}]()`,
    ...(code.match(EXPORT_ALL) ?? []),
  ].join('\n')
}
