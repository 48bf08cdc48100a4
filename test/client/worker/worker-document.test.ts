// The program that docs/guides/worker.md begins with does what it says.

import t from 'tap'
import * as library from '../../../src/sdk/worker/index.js'
import { runProgramOf } from '../../support/document-program.js'
import { SLOW } from '../../support/slow.js'
import { textOf } from '../../support/sources.js'
import { startServer } from '../../support/start-server.js'

t.test('the program of docs/guides/worker.md runs twice', SLOW, async t => {
  const server = await startServer()
  t.teardown(async () => void (await server.stop()))
  for (let run = 0; run < 2; run++) {
    const { stdout, lines } = await runProgramOf('docs/guides/worker.md', [String(server.port)])
    for (const image of ['a.png', 'b.png', 'c.png']) t.match(stdout, `resizing ${image}\n`)
    t.match(stdout, 'a.png: { width: 200 }')
    t.ok(lines <= 27, `it has ${lines} lines`)
  }
})

t.test('the page names every export', async t => {
  const page = textOf('docs/guides/worker.md')
  t.same(
    Object.keys(library).filter(name => !new RegExp(`\\b${name}\\b`).test(page)),
    [],
  )
})
