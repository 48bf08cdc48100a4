// The build target for dist/. A step that is added to scripts/build.mjs lists its sources and tools here.

import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { Stamp } from './stamp.mjs'
import { root, runStep } from './steps.mjs'

const INPUTS = ['src', 'lua', 'console', 'scripts', 'package.json', 'tsconfig.json', 'tsconfig.build.json']

export const programTarget = {
  tools: ['typescript', 'rollup', '@types/node', '@types/redis-parser', 'esbuild', 'react', 'react-dom', 'uplot'],
  stamp: () => new Stamp('dist/millrace.js', INPUTS, process.version),
  async build() {
    // The output of a deleted source file must not be packed.
    rmSync(join(root, 'dist'), { recursive: true, force: true })
    await runStep('compiling TypeScript', process.execPath, ['scripts/build.mjs', '--no-check'])
  },
}
