// The gateway of the examples: Server-Sent Events that resume from Last-Event-ID.

import { once } from 'node:events'
import { get } from 'node:http'
import type { IncomingMessage } from 'node:http'
import t from 'tap'
import { startInProcess } from '../../support/in-process.js'
import { tempDir } from '../../support/temp-dir.js'
import { startProgram } from '../docs/running-program.js'

t.test('listeners get each entry once and in order, or a gap, across reconnections and a restart', async t => {
  const dir = tempDir(t)
  let node = await startInProcess(t, dir)
  let client = await node.connect()
  const command = [process.execPath, 'examples/gateway/service.mjs', String(node.port)]
  const { lines, until } = startProgram(t, command, '')
  await until(() => lines().length > 0 && node.server.blockedCount === 1)

  async function listen(name: string, lastId?: string) {
    const request = get(`${lines()[0]}/events/${name}`, { headers: lastId ? { 'last-event-id': lastId } : {} })
    t.teardown(() => void request.destroy())
    const [response] = (await once(request, 'response')) as [IncomingMessage]
    let text = ''
    response.on('data', chunk => (text += chunk)).on('error', () => undefined)
    const events = () =>
      Array.from(text.matchAll(/^(?:id: (\d+)-0|event: (gap))\ndata: /gm), ([, id, gap]) => id ?? gap)
    const upTo = (id: number) => until(() => events().includes(String(id))).then(() => events().join())
    return { status: response.statusCode, text: () => text, upTo, close: () => request.destroy() }
  }
  const range = (from: number, to: number): number[] => Array.from({ length: to - from + 1 }, (_, i) => from + i)
  const add = (from: number, to: number) => client.lines(range(from, to).map(id => `XADD events:ann ${id} n ${id}`))

  await add(1, 3)
  const [live, bob] = [await listen('ann'), await listen('bob')]
  await client.command('XADD', 'events:bob', 1, 'text', 'two\n\nlines')
  await bob.upTo(1)
  t.equal(bob.text(), 'id: 0-0\n\nid: 1-0\ndata: {"text":"two\\n\\nlines"}\n\n')

  const resuming = []
  for (let id = 4; id < 100; id += 8) {
    resuming.push(listen('ann', '1-0'))
    for (const one of range(id, id + 7)) await add(one, one)
  }
  const resumed = await Promise.all(resuming)
  t.equal(await live.upTo(99), range(4, 99).join())
  t.same([...new Set(await Promise.all(resumed.map(one => one.upTo(99))))], [range(2, 99).join()])

  await node.server.close({ save: false })
  node = await startInProcess(t, dir, { port: node.port })
  client = await node.connect()
  await add(100, 101)
  t.equal(await live.upTo(101), range(4, 101).join(), 'the gateway follows again after a restart')

  for (const one of [live, bob, ...resumed]) one.close()
  await until(() => node.server.followers.size === 1)
  await client.command('XTRIM', 'events:ann', 'MAXLEN', 2)
  t.equal(await (await listen('ann', '50-0')).upTo(101), 'gap,100,101')
  t.same([(await listen('ann', '$')).status, (await listen('a/b')).status], [400, 404])
})
