// The program that docs/guides/mailbox.md begins with can be run repeatedly, and the reference names every export.

import t from 'tap'
import * as library from '../../src/mailbox/index.js'
import { runProgramOf } from '../../../test/support/document-program.js'
import { SLOW } from '../../../test/support/slow.js'
import { textOf } from '../../../test/support/sources.js'
import { startServer } from '../../../test/support/start-server.js'

t.test('the program of docs/guides/mailbox.md runs twice', SLOW, async t => {
  const server = await startServer()
  t.teardown(async () => void (await server.stop()))
  for (let run = 0; run < 2; run++) {
    t.equal(
      (await runProgramOf('docs/guides/mailbox.md', [String(server.port)])).stdout,
      'alice got: your order has shipped\n',
    )
  }
})

t.test('the reference names every export', async t => {
  const page = textOf('docs/reference/mailbox-api.md')
  t.same(
    Object.keys(library).filter(name => !new RegExp(`\\b${name}\\b`).test(page)),
    [],
  )
})
