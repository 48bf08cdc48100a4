// A long XREADGROUP makes its entries pending in one run, and sends them afterwards. If that run read the large
// entries, their garbage could exhaust the memory before a collection ends.

import t from 'tap'
import { CommandRunner } from '../../../src/exec/command-runner.js'
import { wireCodec } from '../../../src/storage/pages/wire-page.js'
import { startInProcess } from '../../support/in-process.js'
import { tempDir } from '../../support/temp-dir.js'
import { unloadEverything } from '../../support/unload.js'

const LARGE = 300_000
/** The sizes of the entries of each stream. */
const STREAMS = {
  'large entries': Array(100).fill(LARGE),
  'several large entries in a page': Array(6000).fill(5000),
  'small entries between large ones': Array.from({ length: 5000 }, (_, i) => (i % 50 === 7 ? LARGE : 10)),
}

for (const [name, sizes] of Object.entries(STREAMS)) {
  t.test(name, async t => {
    const { server, connect } = await startInProcess(t, tempDir(t), { pageCacheBytes: 8 << 20, appendfsync: 'no' })
    const client = await connect()
    await Promise.all(sizes.map((size, i) => client.text('XADD', 's', `${i + 1}-0`, 'f', 'v'.repeat(size))))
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
    const reply = await client.text('XREADGROUP', 'GROUP', 'g', 'ann', 'COUNT', count, 'STREAMS', 's', '>')
    // The first entries are read, so that a corrupt one refuses the command before the group moves.
    t.ok(bytesRead < reply.length / 3, `the command has read ${bytesRead} of ${reply.length} bytes`)
    t.same(reply.match(/\d+-0/g), ids.slice(0, count))
    t.same((await client.text('XPENDING', 's', 'g', '-', '+', 10_000, 'ann')).match(/\d+-0/g), ids.slice(0, count))

    for (let done = 0; done < count; done += 2)
      await client.text('XREADGROUP', 'GROUP', 'short', 'ann', 'COUNT', 2, 'STREAMS', 's', '>')
    const [long, short] = (await client.text('XINFO', 'GROUPS', 's')).split(/\*\d+\r\n\$4\r\nname\r\n.*\r\n.*/).slice(1)
    t.equal(long, short, 'the group is where short reads leave it')
  })
}
