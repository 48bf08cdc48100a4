// The libraries' signatures accept the clients and options of ioredis 5 and 6, and typed payloads and handlers.

import { createRequire } from 'node:module'
import { fileURLToPath } from 'node:url'
import t from 'tap'
import { SLOW } from '../../../test/support/slow.js'

const ts = createRequire(import.meta.url)('typescript') as typeof import('typescript')

t.test('client-types.ts compiles', SLOW, async t => {
  const files = ['client-types.ts', 'delivery-types.ts'].map(name => fileURLToPath(new URL(name, import.meta.url)))
  const options = { strict: true, module: ts.ModuleKind.NodeNext, lib: ['lib.es2023.d.ts'], types: ['node'] }
  const program = ts.createProgram(files, options)
  const problems = files.flatMap(file => program.getSemanticDiagnostics(program.getSourceFile(file)))
  t.same(
    problems.map(({ messageText }) => ts.flattenDiagnosticMessageText(messageText, '\n')),
    [],
  )
})
