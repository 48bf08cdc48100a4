// Counts the work between two pauses of every command, on cold values that are several steps long.

import { once } from 'node:events'
import { createServer } from 'node:net'
import { FakeClock } from 'millrace-shared/clock'
import type { Test } from 'tap'
import { CommandRunner } from '../../../src/exec/command-runner.js'
import { PageTree } from '../../../src/storage/btree/page-tree.js'
import { Store } from '../../../src/storage/store.js'
import { ChunkedString } from '../../../src/types/string/chunked-string.js'
import { Consumer } from '../../../src/types/stream/groups/consumer.js'
import { ConsumerGroup } from '../../../src/types/stream/groups/group.js'
import { Producer } from '../../../src/types/stream/producer.js'
import { startInProcess } from '../../support/in-process.js'
import { sized } from '../../support/seeded.js'
import { tempDir } from '../../support/temp-dir.js'
import { unloadEverything } from '../../support/unload.js'
import { watch } from '../stream-costs/meter.js'
import { isIntact, lineOf, requestsOn, sampled, shapeOf } from './requests.js'
import type { LargeValue } from './values.js'

/** The commands that may take a whole value in one run, by its type. docs/reference/compatibility.md lists them. */
const WHOLE = {
  stream: '',
  string: 'digest lcs mget',
  list: 'copy sort sort_ro lpop rpop lmpop blmpop lmovem blmovem lpos ltrim lrem linsert',
  set: 'copy sort sort_ro spop srandmember sscan sinter sunion sdiff sinterstore sunionstore sdiffstore sintercard',
  zset:
    'copy sort sort_ro zpopmin zpopmax zmpop bzmpop zmove bzmove zrandmember zscan zrangestore zunion zinter zdiff ' +
    'zunionstore zinterstore zdiffstore zintercard geosearch georadius georadius_ro',
  hash: 'copy hrandfield hscan',
}
const WHOLE_OF_ANY_TYPE = ['dump', 'migrate']

export const IS_FULL = process.env.LONG === '1'

/** Returns a function that gives the most pages and parts that one run has read or changed since its last call. */
function countWork(t) {
  const touched = new Set()
  let most = 0
  const count = (owner, name) => watch(t, owner, name, (_self, [item], call) => (touched.add(item), call()))
  for (const name of ['page', 'borrow']) count(PageTree.prototype, name)
  for (const part of [Consumer, ConsumerGroup, Producer])
    watch(t, part, 'decode', (_self, _args, call) => (touched.add({}), call()))
  for (const name of ['visit', 'lend']) {
    watch(t, ChunkedString.prototype, name, (_self, [from, to], call) => {
      for (let chunk = from >> 16; chunk < to >> 16; chunk++) touched.add(chunk)
      return call()
    })
  }
  watch(t, Store.prototype, 'markDirty', (_self, [row], call) => (row.removed || touched.add(row), call()))
  watch(t, CommandRunner.prototype, 'run', (_self, _args, call) => {
    touched.clear()
    call()
    most = Math.max(most, touched.size)
  })
  return () => {
    const result = most
    most = 0
    return result
  }
}

export async function sweepPauses(t: Test, value: LargeValue): Promise<void> {
  await using sink = createServer(socket => socket.destroy()).listen(0, '127.0.0.1')
  await once(sink, 'listening')
  const values = { streamStepEntries: 250, packedMaxBytes: 0, appendfsync: 'no' } as const
  const manual = ({ timers }) => void (timers.manual = true)
  const { server, connect } = await startInProcess(t, tempDir(t), values, manual, { clock: new FakeClock(2 ** 41) })
  const [client, other] = [await connect(), await connect()]
  const id = (await client.text('CLIENT', 'ID')).slice(1).trim()
  const [size] = value.sizes
  await value.fill(client, size)
  const mostWork = countWork(t)
  await unloadEverything(server)
  await client.text('DEBUG', 'DIGEST-VALUE', 's')
  const wholeWork = mostWork()
  await client.text('COPY', 's', 's', 'DB', 2)
  const filled = await shapeOf(client)
  const restore = async () => {
    const copied = await client.lines(['FLUSHDB', 'XPREFIXDEL other:', 'SELECT 2', 'COPY s s DB 0', 'SELECT 0'])
    if (copied[3] === ':1\r\n') return
    await value.fill(client, size)
    await client.text('COPY', 's', 's', 'DB', 2)
  }
  const whole = new Map()
  const requests = sampled(requestsOn(value, value.length(size), sink.address().port), sized(16, 1))
  // A short run sends each line once, and the commands without a key only to a value that is quick to restore.
  const chosen = requests.filter(({ words }) => IS_FULL || value.type === 'hash' || words.includes('s'))
  for (const request of new Map(chosen.map(one => [lineOf(one), one])).values()) {
    await unloadEverything(server)
    mostWork()
    // The clock stands still, so a blocked command is ended from outside.
    using _unblock = setInterval(() => void other.text('CLIENT', 'UNBLOCK', id), 20)
    const reply = await client.text(...request.words)
    const work = mostWork()
    if (work > wholeWork * 0.75) whole.set(request.command, `${lineOf(request)}: ${work} of ${wholeWork}`)
    if (!(await isIntact(client, filled, request, reply))) await restore()
  }
  // No CLIENT UNBLOCK may be on its way when the connection is closed.
  await other.text('PING')
  t.ok(whole.has('dump'), 'the count sees a command that takes the whole value')
  for (const name of [...WHOLE_OF_ANY_TYPE, ...WHOLE[value.type].split(' ')]) whole.delete(name)
  t.same([...whole.values()], [])
}
