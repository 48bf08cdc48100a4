// What the tool says to wrong words; what it does is proved by convert-watermarks.test.ts.

import { Redis } from 'ioredis'
import t from 'tap'
import { streamsMailbox, systemClock } from '../../../../client/src/mailbox/index.js'
import { closingPort } from '../../../support/closing-port.js'
import { startRedisServer } from '../../../support/redis-server.js'
import { runMailboxTool } from '../../../../src/cli/admin/mailbox.js'

const silent = { out: () => undefined, err: () => undefined }

t.test('no words: how it is used', async t => {
  let out = ''
  const output = { ...silent, out: (text: string) => void (out += text) }
  t.equal(await runMailboxTool([], output), 1)
  t.match(out, /^Usage: millrace mailbox show\|fence\|convert --shard[^]*--to <layout>/)
  t.equal(await runMailboxTool(['convert', '--help'], output), 0)
})

t.test('wrong words are one sentence', async t => {
  const wrong: readonly (readonly [string[], RegExp])[] = [
    [['melt', '--shard', '1'], /'melt' is no action.*convert, fence or show/],
    [['show', 'convert', '--shard', '1'], /is no action/],
    [['show'], /required option '--shard <n>'/],
    [['show', '--shard', 'x'], /--shard is a whole number up to 4294967295, not 'x'/],
    [['show', '--shard', '-1'], /--shard/],
    [['show', '--shard', '4294967296'], /--shard is a whole number/],
    [['convert', '--shard', '1'], /convert needs --to packed-v1\|packed-v2/],
    [['convert', '--shard', '1', '--to', 'v3'], /'v3' is invalid.*packed-v1, packed-v2/],
    [['fence', '--shard', '1', '--epoch', '65535'], /--epoch is a whole number up to 65534/],
    [['show', '--shard', '1', '--port', 'http'], /--port/],
    [['fence', '--shard', '1', '--dry-run'], /--dry-run is an option of convert, not of fence/],
    [['convert', '--shard', '1', '--epoch', '3'], /--epoch is an option of fence/],
    [['show', '--shard', '1', '--nonsense'], /nonsense/],
  ]
  for (const [argv, message] of wrong) {
    await t.rejects(runMailboxTool(argv, silent), { name: 'UsageError', message }, argv.join(' '))
  }
})

t.test('a server that is not there is one sentence', async t => {
  const port = String(await closingPort(t))
  const message = new RegExp(`the server at 127.0.0.1:${port} did not do it: `)
  await t.rejects(runMailboxTool(['show', '--shard', '1', '--port', port], silent), { name: 'UsageError', message })
})

t.test('terminal escapes in the name of an owner are shown as text', async t => {
  const server = await startRedisServer()
  t.teardown(() => server.stop())
  const client = new Redis(server.port, '127.0.0.1')
  t.teardown(() => client.disconnect())
  await streamsMailbox(client, { clock: systemClock, retentionS: 86_400, durability: 'trusted' }).registry.takeOver(
    1,
    'a\x1b[2J\n',
  )
  let out = ''
  await runMailboxTool(['show', '--shard', '1', '--port', String(server.port)], {
    ...silent,
    out: text => (out += text),
  })
  t.match(out, 'owner a\\x1b[2J\\n;')
})
