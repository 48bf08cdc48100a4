// npm run build: builds both workspaces, compiles src/ and console/ into dist/, and joins the server's modules into
// one function with its bytecode, which dist/millrace.js runs (docs/internals/execution.md). An installation passes
// --no-check, which leaves out the type check.

import { spawnSync } from 'node:child_process'
import { chmodSync, cpSync, rmSync, writeFileSync } from 'node:fs'
import { SourceMap } from 'node:module'
import { isAbsolute, join, relative } from 'node:path'
import { fileURLToPath } from 'node:url'
import { setFlagsFromString } from 'node:v8'
import { Script } from 'node:vm'
import { rollup } from 'rollup'
import { buildBundles, bundledChildren } from './build-bundles.mjs'
import { buildConsole } from './build-console.mjs'
import { packageDirectory } from './install/npm-packages.mjs'
import { programTarget } from './install/program.mjs'
import { withPlainMembers } from './plain-members.mjs'
import { isExternalPackage, sharedModules } from './shared-modules.mjs'

const root = fileURLToPath(new URL('..', import.meta.url))
const dist = join(root, 'dist')
/** Those that src/millrace.ts hands in. */
const APART = ['cli/tools.js', 'base/errors.js'].map(path => join(dist, path))
/**
 * The server's package carries the built workspaces, the client for its tools and examples. As dependencies in
 * package.json, their unregistered names could be fetched from a registry, and npm would leave out ioredis, the peer of
 * a bundled package.
 */
const WORKSPACE_COPIES = [
  ['shared', join(dist, 'node_modules/millrace-shared')],
  ['client', join(dist, 'node_modules/millrace-client')],
  ['client', join(root, 'examples/node_modules/millrace-client')],
]

const pathInDist = path => `./${relative(dist, path).replaceAll('\\', '/')}`

// This build is incremental and may leave stale files, so `npm pack` must not take it for a clean one.
programTarget.stamp().clear()
for (const [, copy] of WORKSPACE_COPIES) rmSync(copy, { recursive: true, force: true })
rmSync(join(root, 'shared/dist'), { recursive: true, force: true })

const compiler = join(packageDirectory('typescript'), 'bin/tsc')
const compile = project => [compiler, '-p', project, ...(process.argv.includes('--no-check') ? ['--noCheck'] : [])]
for (const args of [compile('shared'), ['client/build.mjs'], compile('tsconfig.build.json')]) {
  if (spawnSync(process.execPath, args, { cwd: root, stdio: 'inherit' }).status !== 0) process.exit(1)
}

writeFileSync(join(dist, 'main.js'), "import './cli/main.js'\n")
await buildConsole()
await buildBundles(dist)
for (const [source, copy] of WORKSPACE_COPIES) {
  for (const name of ['package.json', 'dist']) cpSync(join(root, source, name), join(copy, name), { recursive: true })
}

/** Modules find the addon, the checkpoint's thread and package.json from where they lie themselves. */
const ownPlaces = {
  name: 'own-places',
  resolveImportMeta: (property, { moduleId }) =>
    property === 'url' ? `new URL('${pathInDist(moduleId)}', programUrl).href` : null,
}

let modules = 0
const plainMembers = {
  name: 'plain-members',
  // It moves nothing to another line, and only lines are mapped.
  transform: code => ({ code: withPlainMembers(code, String(modules++)), map: null }),
}

/** Which module and line each line of the bundle comes from: the LineRun list of src/runtime/stack-traces.ts. */
function lineRuns({ code, map }) {
  const sourceMap = new SourceMap(map)
  const runs = []
  for (const [line, text] of code.split('\n').entries()) {
    const { generatedLine, originalSource, originalLine } = sourceMap.findEntry(line, text.length)
    if (generatedLine !== line) continue
    const [bundleLine, module, moduleLine] = runs.at(-1) ?? []
    const continues = module === originalSource && line - bundleLine === originalLine - moduleLine
    if (!continues) runs.push([line, originalSource, originalLine])
  }
  return runs
}

const program = await rollup({
  input: join(dist, 'cli/main.js'),
  external: id => APART.includes(id) || isExternalPackage(id),
  treeshake: false,
  plugins: [sharedModules(join(dist, 'base/errors.js')), ownPlaces, bundledChildren(dist), plainMembers],
})
// Node's global Buffer is a getter, which compiled code calls each time.
const banner = "(function (require, programUrl) { 'use strict'; const { Buffer } = require('node:buffer');"
const paths = id => (isAbsolute(id) ? pathInDist(id) : id)
const { output } = await program.generate({
  format: 'cjs',
  paths,
  banner,
  footer: '})',
  dir: dist,
  sourcemap: 'hidden',
})
// With one character beyond ASCII all of it would have to be decoded, and take two bytes each.
const escaped = character => `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`
const code = output[0].code.replace(/^#!.*/m, '').replace(/[\u0080-\uffff]/g, escaped)
const filename = join(dist, 'program.js')
// Every function, not only the outermost. Bytecode is marked with the flags of the moment when it is taken out.
setFlagsFromString('--no-lazy')
const script = new Script(code, { filename })
setFlagsFromString('--lazy')
writeFileSync(filename, code)
writeFileSync(`${filename}.v8`, script.createCachedData())
writeFileSync(`${filename}.runtime`, JSON.stringify([process.platform, process.arch, process.versions]))
writeFileSync(`${filename}.lines`, JSON.stringify(lineRuns(output[0])))
chmodSync(join(dist, 'millrace.js'), 0o755)
