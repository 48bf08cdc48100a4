// Cancels a job. The state before the request tells whether a lost request has cancelled it.

import type { JobState } from '../../../base/job-limits.js'
import { readRecord } from './job-lookup.js'
import type { QueueCalls } from './queue-calls.js'

export function cancelJob(calls: QueueCalls, key: string, id: string): Promise<boolean> {
  let before: JobState | undefined
  return calls.run({
    kind: 'change',
    subjects: [id],
    setsUp: true,
    async run(call) {
      const state = async () => (await call.read(node => readRecord(node, key, id)))?.state
      if (!call.hasLostWrite) before = await state()
      if (before === undefined) return false
      if ((await call.write(node => node.textWithKey('XJOBCANCEL', key, id))) !== 0) return true
      return call.hasLostWrite && before !== 'cancelled' && (await state()) === 'cancelled'
    },
  })
}
