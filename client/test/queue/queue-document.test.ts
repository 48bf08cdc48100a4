// The manual's program for millrace-client/queue does what it says.

import t from 'tap'
import * as library from '../../src/queue/index.js'
import { runProgramOf, sectionOf } from '../../../test/support/document-program.js'
import { SLOW } from '../../../test/support/slow.js'
import { startServer } from '../../../test/support/start-server.js'

const SECTION = 'docs/guides/queue-library.md'

t.test('the program of the manual runs as it stands, twice', SLOW, async t => {
  const server = await startServer()
  t.teardown(async () => void (await server.stop()))
  for (const confirmed of [3, 6]) {
    const { stdout, lines } = await runProgramOf(SECTION, [String(server.port)])
    for (const name of ['ann', 'bob', 'cat']) t.match(stdout, `a mail to ${name}\n`)
    t.match(stdout, `confirmed: ${confirmed}`)
    t.ok(lines <= 25, `it has ${lines} lines`)
  }
})

t.test('the page names every export and every public call', async t => {
  const classes = [library.MessageStorage, library.MessageQueue, library.Delivery]
  const members = classes.flatMap(({ prototype }) => Object.getOwnPropertyNames(prototype))
  const words = new Set([
    'constructor',
    ...sectionOf(SECTION)
      .match(/`[^`\n]+`/g)!
      .join()
      .split(/\W+/),
  ])
  t.same(
    [...Object.keys(library), ...members].filter(name => !words.has(name)),
    [],
  )
})
