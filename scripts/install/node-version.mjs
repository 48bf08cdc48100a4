// Stops an installation on a Node that is too old, about which npm only warns. Import it before all other modules.

import { readFileSync } from 'node:fs'

const { engines } = JSON.parse(readFileSync(new URL('../../package.json', import.meta.url), 'utf8'))
const needed = Number(engines.node.slice('>='.length))

if (parseInt(process.versions.node) < needed) {
  console.error(`millrace: Node.js ${needed} or later is needed, and this is ${process.version}`)
  process.exit(1)
}
