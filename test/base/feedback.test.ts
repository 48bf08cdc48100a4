import { execFileSync } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import t from 'tap'

const SOURCE = fileURLToPath(new URL('../../src/base/feedback.ts', import.meta.url))

/** Whether a compiled function stays so when it does again what only its first call did. */
function staysCompiled(before: string): string {
  const program = `
    const { learnFromFirstCalls } = await import(${JSON.stringify(SOURCE)})
    ${before}
    function get(holder) { return holder.isNew ? holder.first + 1 : holder.other }
    const holder = isNew => ({ isNew, first: 1, other: 2 })
    get(holder(true))
    ;%PrepareFunctionForOptimization(get)
    for (let i = 0; i < 50; i++) get(holder(false))
    ;%OptimizeFunctionOnNextCall(get)
    get(holder(false))
    const wasCompiled = %ActiveTierIsTurbofan(get)
    get(holder(true))
    process.stdout.write(wasCompiled + ' ' + %ActiveTierIsTurbofan(get))`
  const args = ['--allow-natives-syntax', '--import', 'tsx', '--input-type=module', '-e', program]
  return execFileSync(process.execPath, args, { encoding: 'latin1' })
}

t.test('what the first call of a function did is known to its compiled code', async t => {
  t.same([staysCompiled(''), staysCompiled('learnFromFirstCalls()')], ['true false', 'true true'])
})
