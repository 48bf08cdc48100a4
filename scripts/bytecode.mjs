// Writes a bundle with its bytecode, so that hundreds of test processes need not parse it.

import { writeFileSync } from 'node:fs'
import { basename } from 'node:path'
import { setFlagsFromString } from 'node:v8'
import { Script } from 'node:vm'
import { build } from 'esbuild'

/** The helper of keepNames. It would redefine the name of every closure as it is made, so arrows are spared. */
const NAME_HELPER = 'var __name = (target, value) =>'

const loader = name => `
import { readFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { fileURLToPath } from 'node:url'
import { Script } from 'node:vm'

const filename = fileURLToPath(new URL('${name}.js', import.meta.url))
const script = new Script(readFileSync(filename, 'latin1'), { filename, cachedData: readFileSync(filename + '.v8') })
export default script.runInThisContext()(createRequire(import.meta.url), {}, import.meta.url)
`

/**
 * Returns the path of a module whose default export is the bundle's `module.exports`.
 * @param stem the path of the bundle, without an extension
 * @param options for esbuild
 */
export async function bundleWithBytecode(stem, options) {
  const { outputFiles } = await build({
    bundle: true,
    platform: 'node',
    format: 'cjs',
    keepNames: true,
    define: { 'import.meta.url': '__url' },
    // import.meta.resolve is called only under tsx.
    logOverride: { 'empty-import-meta': 'silent' },
    supported: { 'dynamic-import': false },
    banner: { js: "(function (require, module, __url) { 'use strict';" },
    footer: { js: 'return module.exports })' },
    write: false,
    ...options,
  })
  const escaped = character => `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`
  const code = outputFiles[0].text
    .replace(NAME_HELPER, '$& target.prototype === undefined ? target :')
    .replace(/[\u0080-\uffff]/g, escaped)
  const filename = `${stem}.js`
  setFlagsFromString('--no-lazy')
  const script = new Script(code, { filename })
  setFlagsFromString('--lazy')
  writeFileSync(filename, code)
  writeFileSync(`${filename}.v8`, script.createCachedData())
  writeFileSync(`${stem}-loader.js`, loader(basename(stem)))
  return `${stem}-loader.js`
}
