// The libraries' signatures accept the clients and options of ioredis 5 and 6.

import { createRequire } from 'node:module'
import { fileURLToPath } from 'node:url'
import t from 'tap'
import { SLOW } from '../../support/slow.js'

const ts = createRequire(import.meta.url)('typescript') as typeof import('typescript')

t.test('client-types.ts compiles', SLOW, async t => {
  const file = fileURLToPath(new URL('client-types.ts', import.meta.url))
  const options = { strict: true, module: ts.ModuleKind.NodeNext, lib: ['lib.es2023.d.ts'], types: ['node'] }
  const program = ts.createProgram([file], options)
  const problems = program.getSemanticDiagnostics(program.getSourceFile(file))
  t.same(
    problems.map(({ messageText }) => ts.flattenDiagnosticMessageText(messageText, '\n')),
    [],
  )
})
