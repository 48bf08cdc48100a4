// npm run pack:client [-- DIRECTORY]: writes millrace-client-VERSION.tgz, by default into release/. Unlike
// `npm pack -w client`, which it calls, it needs no earlier `npm install`, and so no compiler.

import { mkdirSync, readFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { withBuildTools } from './install/npm-packages.mjs'
import { CLIENT_TOOLS } from './install/program.mjs'
import { exitOnInstallError, report, root, runStep } from './install/steps.mjs'

const destination = resolve(process.argv[2] ?? join(root, 'release'))
const cwd = join(root, 'client')
const { name, version } = JSON.parse(readFileSync(join(cwd, 'package.json'), 'utf8'))
const env = { ...process.env, npm_config_pack_destination: destination }

mkdirSync(destination, { recursive: true })
await withBuildTools([...CLIENT_TOOLS, 'ioredis'], () =>
  runStep('packing the client', 'npm', ['pack'], { cwd, env, shell: process.platform === 'win32' }),
).catch(exitOnInstallError)
report(`wrote ${join(destination, `${name}-${version}.tgz`)}`)
