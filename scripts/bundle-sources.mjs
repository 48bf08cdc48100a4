// Joins the compiled modules of src/ into one script with its bytecode, and leaves a re-export in each one's place.
// A test that starts a server in its own process then loads one file where it would load six hundred.

import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { bundleWithBytecode } from './bytecode.mjs'

const EXPORT_LIST = /^export \{([^}]*)\};$/m
const EXPORT_ALL = /^export \* from .*$/gm

/** A module still runs when it is first imported, and not before. @param modules paths inside `folder` */
export async function bundleSources(modules, folder) {
  const table = modules.map(path => `() => require(${JSON.stringify(path)})`)
  const stdin = { contents: `module.exports = [${table.join(',\n')}]`, resolveDir: folder }
  const loader = await bundleWithBytecode(join(folder, 'sources'), { stdin, packages: 'external' })
  for (const [i, path] of modules.entries()) writeFileSync(path, reexports(readFileSync(path, 'utf8'), loader, i))
}

function reexports(code, loader, index) {
  const names = (EXPORT_LIST.exec(code)?.[1] ?? '').match(/[\w$]+(?=\s*(,|$))/g) ?? []
  return [
    `import modules from ${JSON.stringify(pathToFileURL(loader))}`,
    `export const { ${names.join(', ')} } = modules[${index}]()`,
    ...(code.match(EXPORT_ALL) ?? []),
  ].join('\n')
}
