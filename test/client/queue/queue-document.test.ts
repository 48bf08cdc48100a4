// The program that docs/guides/queue.md begins with does what it says.

import t from 'tap'
import * as library from '../../../src/sdk/queue/index.js'
import { runProgramOf } from '../../support/document-program.js'
import { SLOW } from '../../support/slow.js'
import { textOf } from '../../support/sources.js'
import { startServer } from '../../support/start-server.js'

t.test('the program of docs/guides/queue.md runs as it stands, twice', SLOW, async t => {
  const server = await startServer()
  t.teardown(async () => void (await server.stop()))
  for (const confirmed of [3, 6]) {
    const { stdout, lines } = await runProgramOf('docs/guides/queue.md', [String(server.port)])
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
    ...textOf('docs/guides/queue.md')
      .match(/`[^`\n]+`/g)!
      .join()
      .split(/\W+/),
  ])
  t.same(
    [...Object.keys(library), ...members].filter(name => !words.has(name)),
    [],
  )
})
