// npm run build: compiles src/ into dist/, and joins the server's modules into the program dist/millrace.js, which
// starts in half the time (docs/decisions/0016).

import { spawnSync } from 'node:child_process'
import { createRequire } from 'node:module'
import { isAbsolute, join, relative } from 'node:path'
import { fileURLToPath } from 'node:url'
import { rollup } from 'rollup'
import { withPlainMembers } from './plain-members.mjs'

const root = fileURLToPath(new URL('..', import.meta.url))
const dist = join(root, 'dist')
/** Subcommands are loaded when they are asked for, and throw errors that the program must know by their classes. */
const APART = ['tools.js', 'base/errors.js'].map(path => join(dist, path))

const compiler = createRequire(import.meta.url).resolve('typescript/bin/tsc')
const compiled = spawnSync(process.execPath, [compiler, '-p', 'tsconfig.build.json'], { cwd: root, stdio: 'inherit' })
if (compiled.status !== 0) process.exit(1)

/** Modules find the addon, the checkpoint's thread and package.json from where they lie themselves. */
const ownPlaces = {
  name: 'own-places',
  resolveImportMeta: (property, { moduleId }) =>
    property === 'url' ? `new URL('./${relative(dist, moduleId)}', import.meta.url).href` : null,
}

let modules = 0
const plainMembers = { name: 'plain-members', transform: code => withPlainMembers(code, String(modules++)) }

const program = await rollup({
  input: join(dist, 'main.js'),
  external: id => (isAbsolute(id) ? APART.includes(id) : !id.startsWith('.')),
  treeshake: false,
  plugins: [ownPlaces, plainMembers],
})
await program.write({ file: join(dist, 'millrace.js') })
