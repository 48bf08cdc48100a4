import t from 'tap'
import { clientCounts } from '../../../../src/commands/server/info-clients.js'
import type { Server } from '../../../../src/commands/table/server.js'
import type { Session } from '../../../../src/commands/table/session.js'

t.test('clients are counted, with the largest of their buffers', async t => {
  const session = (queryBufferBytes: number, outputBytes: number, lastInteractionMs = 0) =>
    ({ queryBufferBytes, outputBytes, lastInteractionMs }) as Session
  const clock = { nowMs: () => 1000 }
  const counts = (...sessions: Session[]) => clientCounts({ clock, sessions: () => sessions } as unknown as Server)
  t.hasStrict(counts(), { connected: 0, inputBytesMax: 0, outputBytesMax: 0 })
  t.hasStrict(counts(session(5, 10, 900), session(70, 0), session(0, 90)), {
    connected: 3,
    active: 1,
    inputBytesMax: 70,
    outputBytesMax: 90,
  })
})
