// A flush or a swap beside many followed streams.

import t from 'tap'
import { ASSESS_STEP } from '../../../src/commands/stream/follow/followers.js'
import { Database } from '../../../src/keyspace/database.js'
import { CommandRunner } from '../../../src/exec/command-runner.js'
import { startInProcess } from '../../support/in-process.js'
import { longestRun } from '../../support/longest-run.js'
import { SLOW } from '../../support/slow.js'
import { tempDir } from '../../support/temp-dir.js'
import { until } from '../../support/until.js'
import { Follower } from './follower.js'

const KEYS = Array.from({ length: 2 * ASSESS_STEP + 100 }, (_, i) => `k${i}`)

for (const line of ['FLUSHALL', 'FLUSHDB', 'SWAPDB 0 1']) {
  t.test(`${line} looks changed keys up in steps, and counts what happens between them`, SLOW, async t => {
    const node = await startInProcess(t, tempDir(t))
    const [reader, writer, other] = [new Follower(t, node), new Follower(t, node), new Follower(t, node)]
    await reader.follow(KEYS, '0')
    // All keys have changed. Every other one is no stream, and so has nothing unread.
    const fill = `for i = 0, ${KEYS.length - 1} do
      if i % 2 == 0 then redis.call('XADD', 'k' .. i, 1, 'f', 'v') else redis.call('SET', 'k' .. i, 'v') end
    end`
    await writer.call('EVAL', fill, 0)

    const { run } = CommandRunner.prototype
    let release: (() => void) | undefined
    CommandRunner.prototype.run = function (session, command, request) {
      if (session.longCommand === undefined || release !== undefined) return run.call(this, session, command, request)
      release = this.cold.postpone(session, command, request)
    }
    t.teardown(() => void (CommandRunner.prototype.run = run))
    const lookups = longestRun(t, Database.prototype, 'findEvenExpired')
    const { most, reply } = await lookups(async () => {
      const ended = writer.run(line)
      await until('the second step', () => release !== undefined)
      t.equal(await other.run('DEL k1; XADD k1 1 f v; DBSIZE'), KEYS.length, 'nothing has gone yet')
      t.equal(await reader.read('COUNT', 1), 'k0=1')
      release!()
      return ended
    })
    t.same([reply, most], ['OK', ASSESS_STEP])

    const reports: string[] = []
    for (let text; (text = await reader.read()) !== '';) for (const report of text.split(' ')) reports.push(report)
    const lost = KEYS.filter((_, i) => i === 1 || (i > 0 && i % 2 === 0))
    t.same(reports.sort(), lost.map(key => `${key}!`).sort())
  })
}
