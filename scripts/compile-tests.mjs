// Compiles the tests, and the sources that they import, once for a whole run. Under tsx each of five hundred processes,
// and each checkpoint thread in them, would start a loader and ask it for every module: a third of the run's time.
// Used by: test.mjs.

import { mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, join, relative } from 'node:path'
import { pathToFileURL } from 'node:url'
import { build, transform } from 'esbuild'

const FOLDERS = ['bench', 'console', 'examples', 'scripts', 'src', 'test']
/** Looks for its thread's module beside itself. All others find their files from where their source lies. */
const AT_HOME = 'src/storage/checkpoint/checkpoint-thread.ts'

/** Fills `folder`, which lies inside `root`; returns a function from a source's relative path to its module. */
export async function compileTests(root, folder) {
  const moduleOf = path => join(folder, path.replace(/\.ts$/, '.js'))
  const tsconfigRaw = readFileSync(join(root, 'tsconfig.json'), 'utf8')
  const compile = async source => {
    const path = relative(root, source)
    const define = path === AT_HOME ? {} : { 'import.meta.url': JSON.stringify(pathToFileURL(source).href) }
    const options = { loader: 'ts', format: 'esm', target: 'node20', sourcefile: path, define, tsconfigRaw }
    const { code } = await transform(readFileSync(source, 'utf8'), options)
    mkdirSync(dirname(moduleOf(path)), { recursive: true })
    writeFileSync(moduleOf(path), code)
  }
  rmSync(folder, { recursive: true, force: true })
  const sources = FOLDERS.flatMap(name =>
    readdirSync(join(root, name), { recursive: true }).map(path => join(root, name, path)),
  )
  await Promise.all(sources.filter(path => /\.(ts|mjs)$/.test(path)).map(compile))
  await bundleTap(root, join(folder, 'node_modules/tap'))
  return moduleOf
}

/** As one file, tap loads in half the time, and every test process loads it. */
async function bundleTap(root, folder) {
  await build({
    stdin: { contents: "export * from 'tap'; export { default } from 'tap'", resolveDir: root },
    bundle: true,
    platform: 'node',
    format: 'esm',
    keepNames: true,
    banner: { js: "const require = (await import('node:module')).createRequire(import.meta.url)" },
    outfile: join(folder, 'index.js'),
  })
  writeFileSync(join(folder, 'package.json'), JSON.stringify({ type: 'module', exports: './index.js' }))
}
