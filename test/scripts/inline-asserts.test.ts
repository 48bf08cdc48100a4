import { runInNewContext } from 'node:vm'
import t from 'tap'

const { withInlineAsserts } = (await import(new URL('../../scripts/inline-asserts.mjs', import.meta.url).href)) as {
  withInlineAsserts(code: string): string
}

const PROGRAM = `
const seen = []
function assert(condition, message = 'broken') { seen.push(condition ? 'called' : message) }
let n = 0
if (n === 0) assert(n++ === 0 ?? false, seen.push('built'))
else seen.push('else')
assert(n === 0 && n === 1, 'first')
assert(null)
seen.join() + n`

t.test('an assert is called, and its message built, only when it fails; its condition once', async t => {
  t.equal(runInNewContext(PROGRAM), 'built,called,first,broken1')
  t.equal(runInNewContext(withInlineAsserts(PROGRAM)), 'first,broken1')
})
