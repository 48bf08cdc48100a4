import { execFileSync } from 'node:child_process'
import { closeSync, openSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import t from 'tap'
import { tempDir } from '../support/temp-dir.js'

const SOURCE = fileURLToPath(new URL('../../src/runtime/inlining.ts', import.meta.url))
const STEPS = 100

/** Of so many small functions in a row, how many V8 inlines into their caller. */
function inlined(before: string): number {
  const names = Array.from({ length: STEPS }, (_, i) => `step${i}`)
  const program = `
    const { inlineForScripts, inlineWidely } = await import(${JSON.stringify(SOURCE)})
    ${before}
    ${names.map(name => `function ${name}(x) { return ${'(x = x * 3 & 255) + '.repeat(5)} 1 }`).join('\n')}
    function all(x) { ${names.map(name => `x = ${name}(x)`).join('\n')}; return x }
    ;%PrepareFunctionForOptimization(all)
    for (let i = 0; i < 50; i++) all(i)
    ;%OptimizeFunctionOnNextCall(all)
    all(1)`
  const flags = ['--allow-natives-syntax', '--trace-turbo-inlining', '--no-concurrent-recompilation']
  const args = [...flags, '--import', 'tsx', '--input-type=module', '-e', program]
  // Not a pipe: V8 drops what that has no room for.
  const path = join(tempDir(t), 'trace')
  const fd = openSync(path, 'w')
  execFileSync(process.execPath, args, { stdio: ['ignore', fd, 'inherit'] })
  closeSync(fd)
  const trace = readFileSync(path, 'latin1')
  return new Set(trace.match(/(?<=^Inlining .*)step\d+(?=>.* into .* all>)/gm)).size
}

t.test('V8 inlines many more of a row of functions', async t => {
  const [usually, widely] = [inlined(''), inlined('inlineWidely()')]
  t.ok(usually > 0 && widely > 2 * usually, `${usually} of ${STEPS}, now ${widely}`)
  const forScripts = inlined('inlineWidely(); inlineForScripts()')
  t.ok(forScripts > 1.5 * widely, `${forScripts} once there are scripts`)
  t.equal(inlined('inlineForScripts()'), usually, 'but not in a process that is not ours')
})
