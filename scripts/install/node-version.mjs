// Stops an installation on a Node that is too old, about which npm only warns. Import it before all other modules.

import { readFileSync } from 'node:fs'

const { engines } = JSON.parse(readFileSync(new URL('../../package.json', import.meta.url), 'utf8'))
const needed = engines.node.slice('>='.length)

if (process.versions.node.localeCompare(needed, 'en', { numeric: true }) < 0) {
  console.error(`millrace: Node.js ${needed} or later is needed, and this is ${process.version}`)
  process.exit(1)
}
