// The build target for dist/ and that of each workspace. A step that is added to scripts/build.mjs lists its
// sources and tools here.

import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { Stamp } from './stamp.mjs'
import { root, runStep } from './steps.mjs'

const CLIENT_INPUTS = ['src', 'lua', 'build.mjs', 'package.json', 'tsconfig.json'].map(name => `client/${name}`)
const SHARED_INPUTS = ['src', 'package.json', 'tsconfig.json'].map(name => `shared/${name}`)
const SERVER_INPUTS = ['src', 'console', 'scripts', 'package.json', 'tsconfig.json', 'tsconfig.build.json']
const INPUTS = [...SERVER_INPUTS, ...CLIENT_INPUTS, ...SHARED_INPUTS]

export const CLIENT_TOOLS = ['typescript', 'esbuild', '@types/node', 'devalue']

export const programTarget = {
  tools: [...CLIENT_TOOLS, 'rollup', '@types/redis-parser', 'react', 'react-dom', 'uplot'],
  stamp: () => new Stamp('dist/millrace.js', INPUTS, process.version),
  async build() {
    // The output of a deleted source file must not be packed.
    rmSync(join(root, 'dist'), { recursive: true, force: true })
    await runStep('compiling TypeScript', process.execPath, ['scripts/build.mjs', '--no-check'])
  },
}
