// Builds dist/. The libraries become CommonJS with names that `import` can see, so a program that uses both loaders
// gets one copy of each class. The package holds what it uses of millrace-shared, which is never published.

import { execFileSync } from 'node:child_process'
import * as fs from 'node:fs'
import { createRequire } from 'node:module'
import { dirname, join, relative } from 'node:path'
import { fileURLToPath } from 'node:url'
import { build, transform } from 'esbuild'

const root = fileURLToPath(new URL('.', import.meta.url))
const dist = join(root, 'dist')
const { resolve } = createRequire(import.meta.url)
const read = (...path) => fs.readFileSync(join(...path), 'utf8')

const ENTRIES = Object.keys(JSON.parse(read(root, 'package.json')).exports).flatMap(
  path => /(?<=^\.\/)\w+$/.exec(path) ?? [],
)
const TARGET = { platform: 'node', target: 'node26', logOverride: { 'empty-import-meta': 'error' } }
const LUA_DIRECTORY = /(?<== )LuaScripts\.from(?:<\w+>)?\(new URL\('[./]+lua\/(\w+)\/', import\.meta\.url\)\)/g
/** Removing these keeps the includes, and the line numbers that errors name. */
const LUA_COMMENT = /^ *--(?! include \S+\.lua$)(?!\[).*/gm

function luaFiles(directory, prefix = '') {
  const path = join(root, 'lua', directory)
  return fs.readdirSync(path).map(file => [prefix + file, read(path, file).replace(LUA_COMMENT, '')])
}

/** Puts the Lua scripts into the code, so that an application can bundle it. */
const inlinedLua = {
  name: 'inlined-lua',
  setup({ onLoad }) {
    const filesOf = library => Object.fromEntries([...luaFiles(library), ...luaFiles('common', '../common/')])
    const inlined = (_, library) => `LuaScripts.of(${JSON.stringify(filesOf(library))})`
    onLoad({ filter: /\.ts$/ }, ({ path }) => ({ contents: read(path).replace(LUA_DIRECTORY, inlined), loader: 'ts' }))
  },
}

/** esbuild shares chunks only between ES modules, so each of those is converted afterwards. */
async function writeLibraries(outdir) {
  const { outputFiles } = await build({
    ...TARGET,
    entryPoints: Object.fromEntries(ENTRIES.map(name => [name, `src/${name}/index.ts`])),
    absWorkingDir: root,
    outdir,
    bundle: true,
    splitting: true,
    format: 'esm',
    // Errors take their names from their classes, which a bundle may rename.
    keepNames: true,
    // Names and line breaks stay, so that stack traces are readable.
    minifySyntax: true,
    // This drops the comments, which the declarations have too. The conversion below breaks the lines again.
    minifyWhitespace: true,
    preserveSymlinks: true,
    external: ['ioredis'],
    plugins: [inlinedLua],
    write: false,
  })
  fs.mkdirSync(outdir, { recursive: true })
  for (const { path, text } of outputFiles) {
    fs.writeFileSync(path, (await transform(text, { ...TARGET, format: 'cjs', banner: "'use strict';" })).code)
  }
  fs.writeFileSync(join(outdir, 'package.json'), '{ "type": "commonjs" }\n')
  const devalue = resolve('devalue').replace(/(?<=node_modules.devalue).*/, '')
  fs.copyFileSync(join(devalue, 'LICENSE'), join(outdir, 'LICENSE-devalue'))
}

/**
 * The compiler writes a declaration for each module of both workspaces, also for those that no exported type refers to.
 * Those that stay refer to one another by path.
 */
function writeTypes(directory) {
  const compiler = join(dirname(resolve('typescript/package.json')), 'bin/tsc')
  execFileSync(process.execPath, [compiler, '--noCheck'], { cwd: root, stdio: 'inherit' })
  const used = new Set(ENTRIES.map(name => join(directory, `client/src/${name}/index.d.ts`)))
  for (const file of used) {
    const shared = relative(dirname(file), join(directory, 'shared/src')).replaceAll('\\', '/')
    const text = read(file).replace(/(?<=['"])millrace-shared\/([\w-]+)/g, `${shared}/$1.js`)
    fs.writeFileSync(file, text)
    for (const [, path] of text.matchAll(/(?:from |import[ (])['"](\.[^'"]*)\.js['"]/g))
      used.add(join(dirname(file), `${path}.d.ts`))
  }
  for (const name of fs.readdirSync(directory, { recursive: true })) {
    if (name.endsWith('.d.ts') && !used.has(join(directory, name))) fs.rmSync(join(directory, name))
  }
  for (const name of ENTRIES)
    fs.writeFileSync(join(directory, `../${name}.d.ts`), `export * from './types/client/src/${name}/index.js'\n`)
}

fs.rmSync(dist, { recursive: true, force: true })
await writeLibraries(join(dist, 'cjs'))
writeTypes(join(dist, 'cjs/types'))
