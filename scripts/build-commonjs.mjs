// Writes dist/cjs: the package's entry points and their types as CommonJS, for a Node or a tool without require(esm).

import { cpSync, rmSync, writeFileSync } from 'node:fs'
import { isAbsolute, join, relative } from 'node:path'
import { build } from 'esbuild'
import { rollup } from 'rollup'
import { listTree } from './list-tree.mjs'

/** @param entries module paths inside `dist`, without extension */
export async function buildCommonJs(dist, entries) {
  const directory = join(dist, 'cjs')
  rmSync(directory, { recursive: true, force: true })
  for (const path of listTree(dist)) {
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
  // devalue is published only as an ES module.
  const inlined = join(dist, 'vendor/devalue.js')
  const devalue = {
    name: 'devalue',
    resolveId: id => (id === 'devalue' ? inlined : null),
    async load(id) {
      if (id !== inlined) return null
      const options = { entryPoints: ['devalue'], absWorkingDir: dist, bundle: true, format: 'esm', write: false }
      return (await build(options)).outputFiles[0].text
    },
  }
  const bundle = await rollup({
    input: Object.fromEntries(entries.map(entry => [entry, join(dist, `${entry}.js`)])),
    external: id => !isAbsolute(id) && !id.startsWith('.') && id !== 'devalue',
    treeshake: false,
    plugins: [moduleUrls, devalue],
  })
  await bundle.write({ format: 'cjs', dir: directory, preserveModules: true, preserveModulesRoot: dist })
}
