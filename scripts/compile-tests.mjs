// Compiles the tests, and the sources that they import, once for a whole run. Under tsx each of five hundred processes,
// and each checkpoint thread in them, would start a loader and ask it for every module: a third of the run's time.

import { copyFileSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { basename, dirname, join, relative } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { build, transform } from 'esbuild'
import { bundleSources } from './bundle-sources.mjs'
import { bundleWithBytecode } from './bytecode.mjs'
import { Stamp } from './install/stamp.mjs'
import { REUSED_PROGRAM } from './reused-threads.mjs'

const FOLDERS = ['bench', 'client/src', 'client/test', 'console', 'examples', 'scripts', 'shared/src', 'src', 'test']
const MAINS = ['src/millrace.ts', 'src/cli/main.ts']
/** These modules start threads and processes from files beside them. Others find files from their source's place. */
const STARTS_PROGRAMS = /\/runtime\/(worker-thread|child-process)\b/
/** As `paths` in tsconfig.json, so that the server and the libraries' sources have one copy of each. */
const SHARED_MODULE = /(?<=from ')millrace-shared\/([\w-]+)/g
const PRODUCT_SOURCE = /^(client\/|shared\/)?src\/.*(?<!\.d)\.ts$/
const PROGRAM_NAME = /'(\.[^']*\.js)', import\.meta\.url/g

/** Fills `folder`, which lies inside `root`; returns a function from a source's relative path to its module. */
export async function compileTests(root, folder) {
  const moduleOf = path => join(folder, path.replace(/\.ts$/, '.js'))
  const inputs = [...FOLDERS, 'package-lock.json', 'tsconfig.json'].map(name => join(root, name))
  const stamp = new Stamp(join(folder, 'sources.js'), inputs, process.version)
  if (stamp.isCurrent) return moduleOf
  const tsconfigRaw = readFileSync(join(root, 'tsconfig.json'), 'utf8')
  const programs = new Set()
  const compile = async source => {
    const path = relative(root, source)
    const text = readFileSync(source, 'utf8')
    const startsPrograms = path.startsWith('src/') && STARTS_PROGRAMS.test(path + text)
    for (const [, name] of startsPrograms ? text.matchAll(PROGRAM_NAME) : [])
      programs.add(join(moduleOf(path), '..', name))
    const define = { 'import.meta.url': JSON.stringify(pathToFileURL(startsPrograms ? moduleOf(path) : source).href) }
    const options = { loader: 'ts', format: 'esm', target: 'node26', sourcefile: path, define, tsconfigRaw }
    const shared = relative(dirname(path), 'shared/src')
    const { code } = await transform(text.replace(SHARED_MODULE, `./${shared}/$1.js`), options)
    mkdirSync(dirname(moduleOf(path)), { recursive: true })
    writeFileSync(moduleOf(path), code)
  }
  rmSync(folder, { recursive: true, force: true })
  const sources = FOLDERS.flatMap(name =>
    readdirSync(join(root, name), { recursive: true }).map(path => join(root, name, path)),
  )
  await Promise.all(sources.filter(path => /(?<!\.d)\.(ts|mjs)$/.test(path)).map(compile))
  await reuseThreads(root, folder)
  await bundlePrograms(
    [...programs].filter(path => path !== join(folder, REUSED_PROGRAM)),
    folder,
  )
  const inSrc = sources.map(path => relative(root, path)).filter(path => PRODUCT_SOURCE.test(path))
  const modules = inSrc.filter(path => !MAINS.includes(path) && !programs.has(moduleOf(path))).map(moduleOf)
  await bundleSources(modules, folder)
  await bundleTap(root, join(folder, 'node_modules/original-tap'))
  redirectTap(join(folder, 'node_modules/tap'))
  stamp.write()
  return moduleOf
}

async function reuseThreads(root, folder) {
  const [starter, program] = ['src/runtime/worker-thread.js', REUSED_PROGRAM].map(path => join(folder, path))
  const replacement = JSON.stringify(join(root, 'scripts/reused-threads.mjs'))
  writeFileSync(starter, readFileSync(starter, 'utf8').replace('"node:worker_threads"', replacement))
  await bundleWithBytecode(join(program, '../reused-program'), { entryPoints: [program], packages: 'external' })
  copyFileSync(join(root, 'scripts/reused-thread-host.mjs'), program)
}

/** Every server starts some of them, and one file loads in a third of the time that hundreds take. */
async function bundlePrograms(entryPoints, folder) {
  const inPlace = { outbase: folder, outdir: folder, allowOverwrite: true }
  await build({ entryPoints, bundle: true, platform: 'node', format: 'esm', packages: 'external', ...inPlace })
}

/**
 * Does for compiled modules what `paths` in tsconfig.json does under tsx.
 * @param {string} folder
 */
function redirectTap(folder) {
  mkdirSync(folder, { recursive: true })
  writeFileSync(join(folder, 'index.js'), "export { default } from '../../test/support/tap.js'\n")
  writeFileSync(join(folder, 'package.json'), JSON.stringify({ type: 'module', exports: './index.js' }))
}

/** tap would load its own React to print elements, which no test compares. */
const withoutReact = {
  name: 'without-react',
  setup: ({ onLoad }) =>
    onLoad({ filter: /react-element-to-jsx-string\.js$/ }, () => ({ contents: 'export default String' })),
}

/** Every test process loads tap. Only its default export is kept. */
export async function bundleTap(root, folder) {
  mkdirSync(folder, { recursive: true })
  const loader = await bundleWithBytecode(join(folder, 'tap'), {
    stdin: { contents: "import t from 'original-tap'; module.exports = t", resolveDir: root },
    alias: {
      'async-hook-domain': join(root, 'scripts/tap-domain.mjs'),
      tcompare: join(root, 'scripts/tap-compare.mjs'),
      'original-tcompare': fileURLToPath(import.meta.resolve('tcompare')),
    },
    plugins: [withoutReact],
  })
  writeFileSync(join(folder, 'package.json'), JSON.stringify({ type: 'module', exports: `./${basename(loader)}` }))
}
