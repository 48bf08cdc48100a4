// npm run build: compiles src/ into dist/, and joins the server's modules into one function with its bytecode, which
// dist/millrace.js runs (docs/decisions/0016 and 0018).

import { spawnSync } from 'node:child_process'
import { chmodSync, mkdirSync, writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { isAbsolute, join, relative } from 'node:path'
import { fileURLToPath } from 'node:url'
import { setFlagsFromString } from 'node:v8'
import { Script } from 'node:vm'
import { rollup } from 'rollup'
import { withInlineAsserts } from './inline-asserts.mjs'
import { withPlainMembers } from './plain-members.mjs'

const root = fileURLToPath(new URL('..', import.meta.url))
const dist = join(root, 'dist')
/** Those that src/millrace.ts hands in. */
const APART = ['cli/tools.js', 'base/errors.js'].map(path => join(dist, path))

const compiler = createRequire(import.meta.url).resolve('typescript/bin/tsc')
const compiled = spawnSync(process.execPath, [compiler, '-p', 'tsconfig.build.json'], { cwd: root, stdio: 'inherit' })
if (compiled.status !== 0) process.exit(1)

// The libraries' public paths do not follow the layout of src/.
for (const library of ['mailbox', 'queue', 'worker']) {
  mkdirSync(join(dist, library), { recursive: true })
  for (const file of ['index.js', 'index.d.ts']) {
    writeFileSync(join(dist, library, file), `export * from '../sdk/${library}/index.js'\n`)
  }
}

/** Modules find the addon, the checkpoint's thread and package.json from where they lie themselves. */
const ownPlaces = {
  name: 'own-places',
  resolveImportMeta: (property, { moduleId }) =>
    property === 'url' ? `new URL('./${relative(dist, moduleId)}', programUrl).href` : null,
}

let modules = 0
const plainMembers = { name: 'plain-members', transform: code => withPlainMembers(code, String(modules++)) }

const program = await rollup({
  input: join(dist, 'cli/main.js'),
  external: id => (isAbsolute(id) ? APART.includes(id) : !id.startsWith('.')),
  treeshake: false,
  plugins: [ownPlaces, plainMembers, { name: 'inline-asserts', transform: withInlineAsserts }],
})
// Node's global Buffer is a getter, which compiled code calls each time.
const banner = "(function (require, programUrl) { 'use strict'; const { Buffer } = require('node:buffer');"
const paths = id => (isAbsolute(id) ? `./${relative(dist, id)}` : id)
const { output } = await program.generate({ format: 'cjs', paths, banner, footer: '})' })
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
chmodSync(join(dist, 'millrace.js'), 0o755)
