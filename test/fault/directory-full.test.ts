// Fills the key directory of a real process up to its memory limit. Long: runs with MILLRACE_TEST_DIRECTORY_FULL=1.

import { setTimeout as sleep } from 'node:timers/promises'
import t from 'tap'
import { dataLimit } from '../support/data-limit.js'
import { encodeCommand, RespClient } from '../support/resp-client.js'
import { startServer } from '../support/start-server.js'
import { tempDir } from '../support/temp-dir.js'

const BATCH = 500
const MIB = 2 ** 20
const skip = process.env.MILLRACE_TEST_DIRECTORY_FULL === '1' ? false : 'set MILLRACE_TEST_DIRECTORY_FULL=1'
const nameOf = (i: number) => String(i).padStart(450, '0')

t.test(
  'a full directory refuses keys, reopens under the same limit, and is freed by FLUSHALL',
  { skip, timeout: 0 },
  async t => {
    const dir = tempDir(t)
    const start = async () => {
      const server = await startServer({
        dir,
        args: ['--memory-budget', '256mb'],
        through: ['prlimit', dataLimit(650 * MIB)],
      })
      t.teardown(() => (t.passing() || t.comment(server.output()), server.kill9()))
      return { server, client: await RespClient.connect(server.port) }
    }
    const first = await start()
    let keys = 0
    const errors = new Set<string>()
    for (let from = 0; from - keys < 20 * BATCH; from += BATCH) {
      const commands = Array.from({ length: BATCH }, (_, i) => encodeCommand(['SET', nameOf(from + i), 1, 'EX', 1e6]))
      first.client.send(Buffer.concat(commands))
      for (let i = 0; i < BATCH; i++) {
        const reply = String(await first.client.reply())
        if (reply === '+OK\r\n') keys++
        else errors.add(reply)
      }
    }
    t.same([...errors], ['-OOM no memory is left for new keys\r\n'])
    t.equal(await first.client.text('INCR', nameOf(0)), ':2\r\n')
    t.comment(`${keys} keys in ${first.server.residentBytes() / MIB} MiB`)
    await first.server.kill9()

    const { server, client } = await start()
    t.equal(await client.text('DBSIZE'), `:${keys}\r\n`)
    t.comment(`reopened in ${server.residentBytes() / MIB} MiB`)
    await client.text('FLUSHALL')
    while (!(await client.text('INFO', 'memory')).includes('lazyfree_pending_objects:0')) await sleep(200)
    t.equal(await client.text('SET', 'fresh', 1), '+OK\r\n')
    t.ok(server.residentBytes() < 256 * MIB, `${server.residentBytes() / MIB} MiB after FLUSHALL`)
  },
)
