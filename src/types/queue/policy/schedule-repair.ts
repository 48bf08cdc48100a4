// Makes a schedule agree with the fields that have survived, for `millrace check --repair`.

import { findByToken, putScheduled, removeScheduled, setFirstToken } from './named-schedules.js'
import { decodeScheduled, dueMsOf, encodeScheduled, itemsIn } from './schedule.js'
import { dataKeyOf, tokenOfData } from './schedule-data.js'
import type { StreamPolicy } from './stream-policy.js'
import { TIME_MS_MAX } from './timer-index.js'

/**
 * Removes the entries that have lost their fields, and schedules again the fields that have lost their entry.
 * @param step called between changes
 */
export function repairSchedule(policy: StreamPolicy, step: () => void): void {
  for (const item of itemsIn(policy.schedule, step)) {
    const dataKey = dataKeyOf(item)
    if (dataKey === undefined) continue
    if (policy.scheduleData.has(dataKey)) setFirstToken(policy, item.key, decodeScheduled(item.value), true)
    else removeScheduled(policy, item)
  }
  for (const { key: dataKey, value: fields } of itemsIn(policy.scheduleData, step)) {
    const token = tokenOfData(dataKey)
    if (findByToken(policy, token) !== undefined) continue
    const moved = policy.movedTokens.get(token)
    // The length of the wait is lost. With the longest one, no later step of the clock makes the entry early.
    const wait = moved && { ms: TIME_MS_MAX, firstDueMs: dueMsOf(token) }
    const value = encodeScheduled({ wait, name: undefined, rule: undefined, fields })
    policy.scheduleData.delete(dataKey)
    putScheduled(policy, { key: moved ?? token, value })
  }
}
