// The manual's program for millrace-client/worker does what it says.

import t from 'tap'
import * as library from '../../src/worker/index.js'
import { runProgramOf, sectionOf } from '../../../test/support/document-program.js'
import { SLOW } from '../../../test/support/slow.js'
import { startServer } from '../../../test/support/start-server.js'

const SECTION = 'docs/guides/recovery-worker.md'

t.test('the program of the manual runs twice', SLOW, async t => {
  const server = await startServer()
  t.teardown(async () => void (await server.stop()))
  for (let run = 0; run < 2; run++) {
    const { stdout, lines } = await runProgramOf(SECTION, [String(server.port)])
    for (const image of ['a.png', 'b.png', 'c.png']) t.match(stdout, `resizing ${image}\n`)
    t.match(stdout, 'a.png: { width: 200 }')
    t.ok(lines <= 27, `it has ${lines} lines`)
  }
})

t.test('the page names every export', async t => {
  const page = sectionOf(SECTION)
  t.same(
    Object.keys(library).filter(name => !new RegExp(`\\b${name}\\b`).test(page)),
    [],
  )
})
