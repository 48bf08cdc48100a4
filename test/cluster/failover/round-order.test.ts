// A replica's answer to a round confirms every record before it, so the round must not overtake those.

import { systemClock } from 'millrace-shared/clock'
import t from 'tap'
import { JournalSender } from '../../../src/replication/journal-sender.js'
import { startInProcess } from '../../support/in-process.js'
import { tempDir } from '../../support/temp-dir.js'

t.test('a round follows the records that were unsent when it began', async t => {
  const { server, connect } = await startInProcess(t, tempDir(t))
  let sent = ''
  class RecordedSender extends JournalSender {
    send(bytes) {
      sent += bytes.toString('latin1')
    }

    sendBuffer(end) {
      this.send(this.buffer.subarray(0, end))
    }
  }
  const { dataset } = server
  const session = { address: '127.0.0.1:1', outputIsEmpty: true, transport: { unsentBytes: 0 }, close() {} }
  const parts = { session, dataset, handshake: { port: 1 }, clock: systemClock, closed: (_, error) => t.error(error) }
  const sender = new RecordedSender(parts, dataset.store.sink.journal.nextSequence)
  await sender.start()
  await (await connect()).text('SET', 'k', 'the-record')
  sender.enqueueRound(1, Buffer.from('the-round'))
  sender.flush()
  sender.close()
  t.same(sent.match(/the-(record|round)/g), ['the-record', 'the-round'])
})
