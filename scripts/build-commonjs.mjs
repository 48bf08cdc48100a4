// Writes dist/cjs: the package's entry point and its types as CommonJS, for a Node or a tool without require(esm).

import { cpSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { join, relative } from 'node:path'
import { rollup } from 'rollup'
import { isExternalPackage, sharedModules } from './shared-modules.mjs'

export async function buildCommonJs(dist) {
  const directory = join(dist, 'cjs')
  rmSync(directory, { recursive: true, force: true })
  for (const path of readdirSync(dist, { recursive: true })) {
    if (path.endsWith('.d.ts')) cpSync(join(dist, path), join(directory, path))
  }
  writeFileSync(join(directory, 'package.json'), '{ "type": "commonjs" }\n')
  // Modules locate the addon and worker files relative to their ES module.
  const moduleUrls = {
    name: 'module-urls',
    resolveImportMeta(property, { chunkId, moduleId }) {
      if (property !== 'url') return null
      const path = JSON.stringify(relative(join(directory, chunkId, '..'), moduleId).replaceAll('\\', '/'))
      return `new URL(${path}, require('node:url').pathToFileURL(__filename)).href`
    },
  }
  const bundle = await rollup({
    input: join(dist, 'index.js'),
    external: isExternalPackage,
    treeshake: false,
    plugins: [moduleUrls, sharedModules()],
  })
  await bundle.write({ format: 'cjs', dir: directory, preserveModules: true, preserveModulesRoot: dist })
}
