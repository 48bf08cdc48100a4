// Cancels a job. On a server of 1.3.0, the state before the request tells whether a lost request has cancelled it.

import type { JobState } from '../../../base/job-limits.js'
import { readRecord } from './job-lookup.js'
import type { QueueCalls } from './queue-calls.js'

export function cancelJob(calls: QueueCalls, key: string, id: string): Promise<boolean> {
  const token = calls.tokens.next()
  let before: JobState | undefined
  return calls.run({
    kind: 'write',
    subjects: [id],
    setsUp: true,
    async run(call) {
      if (!call.layout.isLegacy)
        return (await call.write(node => node.textWithKey('XJOBCANCEL', key, id, token.words), token)) !== 0
      const state = async () => (await call.read(node => readRecord(node, key, id)))?.state
      if (!call.hasLostWrite) before = await state()
      if (before === undefined) return false
      if ((await call.write(node => node.textWithKey('XJOBCANCEL', key, id))) !== 0) return true
      return call.hasLostWrite && before !== 'cancelled' && (await state()) === 'cancelled'
    },
  })
}
