// Mailboxes in retention format 5, in a store and in an unreplayed journal.

import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { FakeClock } from 'millrace-shared/clock'
import { words } from '../../server/replication/harness.js'
import { startInProcess } from '../../support/in-process.js'
import { tempDir } from '../../support/temp-dir.js'
import { unpack } from './archive.js'

t.test('they replay to what their clients saw', async t => {
  const dir = tempDir(t)
  unpack('mailbox-10.tar.br', dir)
  const { digest, nowMs, today } = JSON.parse(readFileSync(join(dir, 'expected.json'), 'utf8'))
  const running = await startInProcess(t, join(dir, 'data'), {}, undefined, { clock: new FakeClock(nowMs) })
  const client = await running.connect()
  t.same((await client.lines(['DEBUG DIGEST', 'MBINFO state box 1', 'MBRANGE state box 1 4 9'])).map(words), [
    digest,
    `4 2 6 ${today} ${today + 1}`,
    `9 ${2 ** 48 + 5}-0 ${today + 1} E ${2 ** 48 + 6}-0 ${today} f`,
  ])
})
