// npm run pack:client [-- DIRECTORY]: writes millrace-client-VERSION.tgz, the libraries without the server, by default
// into release/. It needs no compiler and no earlier `npm install`. The code is CommonJS with names that `import` can
// see, so a program that uses both loaders gets one copy of each class.

import * as fs from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join, resolve } from 'node:path'
import { withInlinedLua, withoutComments } from './inline-lua.mjs'
import { listTree } from './list-tree.mjs'
import { manifest, packageDirectory, withBuildTools } from './install/npm-packages.mjs'
import { exitOnInstallError, report, root, runStep } from './install/steps.mjs'

const NAME = 'millrace-client'
const LIBRARIES = fs.readdirSync(join(root, 'src/sdk')).filter(name => `./${name}` in manifest.exports)
const TOOLS = ['esbuild', 'typescript', '@types/node', 'ioredis', 'devalue']

const read = (...path) => fs.readFileSync(join(...path), 'utf8')
const sourceOf = library => join(root, 'src/sdk', library, 'index.ts')
const typesOf = library => `./types/sdk/${library}/index.d.ts`
const exportOf = library => ({ types: typesOf(library), default: `./lib/${library}.js` })
const byLibrary = (keyOf, valueOf) => Object.fromEntries(LIBRARIES.map(library => [keyOf(library), valueOf(library)]))

const MANIFEST = {
  name: NAME,
  version: manifest.version,
  description: 'Job queues, workers and mailboxes for the Millrace server',
  license: manifest.license,
  type: 'commonjs',
  engines: manifest.engines,
  main: exportOf('delivery').default,
  types: typesOf('delivery'),
  typesVersions: { '*': byLibrary(String, library => [typesOf(library)]) },
  exports: {
    '.': exportOf('delivery'),
    ...byLibrary(library => `./${library}`, exportOf),
    './package.json': './package.json',
  },
  peerDependencies: { ioredis: `^5.11.1 || ^${manifest.dependencies.ioredis}` },
}

const README = `# ${NAME}

The client libraries of Millrace: \`import { JobQueue } from '${NAME}'\`.
They need ioredis 6, or 5 from 5.11.1. The manual comes with the server: start with \`docs/guides/job-queue.md\`.
`

const inlinedLua = {
  name: 'inlined-lua',
  setup({ onLoad }) {
    onLoad({ filter: /\.ts$/ }, ({ path }) => ({ contents: withInlinedLua(read(path), withoutComments), loader: 'ts' }))
  },
}

/** esbuild shares chunks only between ES modules, so each of those is converted afterwards. */
async function writeCode(outdir) {
  const { build, transform } = await import('esbuild')
  const target = { platform: 'node', target: 'node20', logOverride: { 'empty-import-meta': 'error' } }
  const { outputFiles } = await build({
    ...target,
    entryPoints: byLibrary(String, sourceOf),
    absWorkingDir: root,
    outdir,
    bundle: true,
    splitting: true,
    format: 'esm',
    // Errors take their names from their classes, which a bundle may rename.
    keepNames: true,
    // Names and line breaks stay, so that stack traces are readable.
    minifySyntax: true,
    preserveSymlinks: true,
    external: ['ioredis'],
    plugins: [inlinedLua],
    write: false,
  })
  fs.mkdirSync(outdir)
  for (const { path, text } of outputFiles) {
    fs.writeFileSync(path, (await transform(text, { ...target, format: 'cjs', banner: "'use strict';" })).code)
  }
}

async function writeTypes(outDir) {
  const compiler = join(packageDirectory('typescript'), 'bin/tsc')
  const flags = '--declaration --emitDeclarationOnly --noCheck --strict --module nodenext --target es2023 --types node'
  const args = [compiler, ...flags.split(' '), '--rootDir', 'src', '--outDir', outDir, ...LIBRARIES.map(sourceOf)]
  await runStep('writing the types', process.execPath, args)
}

/** The compiler writes a declaration for each module, also for those that no public type refers to. */
function removeUnusedTypes(stage) {
  const used = new Set(LIBRARIES.map(library => join(stage, typesOf(library))))
  for (const file of used) {
    for (const [, path] of read(file).matchAll(/(?:from |import[ (])['"](\.[^'"]*)\.js['"]/g))
      used.add(join(dirname(file), `${path}.d.ts`))
  }
  for (const name of listTree(stage)) {
    if (name.endsWith('.d.ts') && !used.has(join(stage, name))) fs.rmSync(join(stage, name))
  }
}

async function pack(destination) {
  const stage = fs.mkdtempSync(join(tmpdir(), `${NAME}-`))
  try {
    await withBuildTools(TOOLS, async () => {
      await writeCode(join(stage, 'lib'))
      await writeTypes(join(stage, 'types'))
      removeUnusedTypes(stage)
      fs.writeFileSync(join(stage, 'LICENSE-devalue'), read(packageDirectory('devalue'), 'LICENSE'))
    })
    fs.writeFileSync(join(stage, 'LICENSE'), read(root, 'LICENSE'))
    fs.writeFileSync(join(stage, 'README.md'), README)
    fs.writeFileSync(join(stage, 'package.json'), `${JSON.stringify(MANIFEST, null, 2)}\n`)
    await runStep('packing', 'npm', ['pack'], { cwd: stage, shell: process.platform === 'win32' })
    const tarball = `${NAME}-${manifest.version}.tgz`
    fs.cpSync(join(stage, tarball), join(destination, tarball))
    report(`wrote ${join(destination, tarball)}`)
  } finally {
    fs.rmSync(stage, { recursive: true, force: true })
  }
}

await pack(resolve(process.argv[2] ?? join(root, 'release'))).catch(exitOnInstallError)
