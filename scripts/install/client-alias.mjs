// Makes `millrace-client` resolve to this package's own libraries, so that the manual's programs run in a clone as they
// do in an application. The alias is no dependency in package.json, so npm never looks the name up in a registry.

import { existsSync, mkdirSync, writeFileSync } from 'node:fs'
import { join, relative } from 'node:path'

const NAME = 'millrace-client'
const LIBRARIES = ['delivery', 'mailbox', 'queue', 'worker']
/** The examples have an alias of their own, which is packed with them, so that they run in an installed package. */
const PARENTS = ['.', 'examples']

/** Leaves an existing package of that name alone. */
export function writeClientAliases(root) {
  for (const parent of PARENTS) {
    const directory = join(root, parent, 'node_modules', NAME)
    if (existsSync(join(directory, 'package.json'))) continue
    mkdirSync(directory, { recursive: true })
    const dist = relative(directory, join(root, 'dist')).replaceAll('\\', '/')
    const exports = { '.': './delivery.js' }
    for (const library of LIBRARIES) {
      exports[`./${library}`] = `./${library}.js`
      for (const extension of ['js', 'd.ts'])
        writeFileSync(join(directory, `${library}.${extension}`), `export * from '${dist}/${library}/index.js'\n`)
    }
    const manifest = { name: NAME, private: true, type: 'module', exports }
    writeFileSync(join(directory, 'package.json'), `${JSON.stringify(manifest, null, 2)}\n`)
  }
}
