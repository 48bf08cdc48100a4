// A read of more cold entries than one reply may hold reads only what it delivers. The garbage of more could exhaust
// the memory before a collection ends.

import t from 'tap'
import { DELIVERED_BYTES_MAX } from '../../../src/commands/stream/groups/delivery-bound.js'
import { CommandRunner } from '../../../src/exec/command-runner.js'
import { wireCodec } from '../../../src/storage/pages/wire-page.js'
import { startInProcess } from '../../support/in-process.js'
import { sized } from '../../support/seeded.js'
import { tempDir } from '../../support/temp-dir.js'
import { unloadEverything } from '../../support/unload.js'

const LARGE = sized(100_000, 300_000)
/** Each stream is about four times as large. */
const CACHE_BYTES = sized(2, 8) << 20
/** The sizes of the entries of each stream. */
const STREAMS = {
  'large entries': Array(100).fill(LARGE),
  'several large entries in a page': Array(sized(2000, 6000)).fill(5000),
  'small entries between large ones': Array.from({ length: 5000 }, (_, i) => (i % 50 === 7 ? LARGE : 10)),
}

const idsIn = (reply: string) => reply.match(/\d+-0/g)?.join()

for (const [name, sizes] of Object.entries(STREAMS)) {
  t.test(name, async t => {
    const { server, connect } = await startInProcess(t, tempDir(t), { pageCacheBytes: CACHE_BYTES, appendfsync: 'no' })
    const client = await connect()
    await client.lines(sizes.map((size, i) => `XADD s ${i + 1}-0 f ${'v'.repeat(size)}`))
    await client.lines(['XDEL s 20-0 58-0', 'XGROUP CREATE s g 2', 'XGROUP CREATE s short 2'])
    const ids = sizes.map((_, i) => `${i + 1}-0`).filter(id => !['1-0', '2-0', '20-0', '58-0'].includes(id))
    await unloadEverything(server)

    let [isRunning, bytesRead] = [false, 0]
    const [{ run }, { decode }] = [CommandRunner.prototype, wireCodec]
    t.teardown(() => void Object.assign(CommandRunner.prototype, { run }))
    t.teardown(() => void Object.assign(wireCodec, { decode }))
    CommandRunner.prototype.run = function (...args) {
      isRunning = true
      run.apply(this, args)
      isRunning = false
    }
    wireCodec.decode = function (body, ...rest) {
      if (isRunning) bytesRead += body.length
      return decode.call(this, body, ...rest)
    }
    const count = ids.length - 2
    const pending = async () => idsIn(await client.text('XPENDING', 's', 'g', '-', '+', 10_000, 'ann'))
    let [delivered, reads] = [[], 0]
    for (; delivered.length < count; reads++) {
      bytesRead = 0
      const reply = await client.text(
        'XREADGROUP',
        'GROUP',
        'g',
        'ann',
        'COUNT',
        count - delivered.length,
        'STREAMS',
        's',
        '>',
      )
      t.ok(
        reply.length <= DELIVERED_BYTES_MAX && bytesRead < reply.length + 2 * LARGE,
        `read ${bytesRead} for ${reply.length} bytes`,
      )
      delivered = delivered.concat(idsIn(reply).split(','))
      t.equal(await pending(), delivered.join())
    }
    t.same([delivered.join(), reads > 1], [ids.slice(0, count).join(), true])

    await client.lines(Array(count / 2).fill('XREADGROUP GROUP short ann COUNT 2 STREAMS s >'))
    const [long, short] = (await client.text('XINFO', 'GROUPS', 's')).split(/\*\d+\r\n\$4\r\nname\r\n.*\r\n.*/).slice(1)
    t.equal(long, short, 'the group is where short reads leave it')
  })
}
