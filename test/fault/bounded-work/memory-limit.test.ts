// No command ends a server under the manual's memory limit, or keeps it from starting after kill -9. With LONG, every
// request runs on a value of four times the budget. Otherwise a few requests on small values keep the sweep working.

import t from 'tap'
import { SLOW } from '../../support/slow.js'
import { MEASURES_MEMORY } from '../../support/start-server.js'
import { lineOf } from './requests.js'
import { BUDGET_MIB, sweepUnderLimit } from './under-limit.js'
import { VALUES } from './values.js'

const IS_FULL = process.env.LONG === '1'
/** The budget, a quarter of it for unread replies, and garbage that waits for its collection. */
const STREAM_MIB_MAX = BUDGET_MIB * 1.25 + 80

for (const value of IS_FULL ? VALUES : VALUES.filter(({ name }) => name === 'entries')) {
  t.test(`every command on a large value: ${value.name}`, { ...SLOW, ...MEASURES_MEMORY }, async t => {
    const select = all =>
      IS_FULL ? all : all.filter(one => /^(COPY|XTRIM S MAXLEN 10 DELREF)/.test(lineOf(one))).slice(0, 2)
    const faults = []
    let count = 0
    for await (const { request, reply, peakMib } of sweepUnderLimit(value, value.sizes[Number(IS_FULL)], select)) {
      count++
      if (value.type !== 'stream' || !/^(x|copy|opening)/.test(request.command)) continue
      if (reply.startsWith('-OOM')) faults.push(`${lineOf(request)}: ${reply}`)
      if (peakMib > STREAM_MIB_MAX) faults.push(`${lineOf(request)}: ${Math.round(peakMib)} MiB`)
    }
    t.ok(count > 0)
    t.same(faults, [])
  })
}
