// The console's search through XSCAN, and the download of a range or of its matches.

import { once } from 'node:events'
import { get } from 'node:http'
import type { IncomingMessage } from 'node:http'
import t from 'tap'
import type { Test } from 'tap'
import type { EntryQuery } from '../../../src/http/api.js'
import { SLOW } from '../../support/slow.js'
import { eventually, startHttp } from './fixture.js'
import type { Http } from './fixture.js'

const { http, redis, run } = await startHttp(t)

type Terms = Partial<EntryQuery>

const pathOf = (stream: string, terms: Terms = {}): string =>
  `/api/download?${new URLSearchParams({ db: '0', stream, ...terms } as Record<string, string>)}`
const idsIn = (text: string): number[] => (text.match(/.+/g) ?? []).map(line => Number.parseInt(JSON.parse(line).id))
const upTo = (last: number): number[] => Array.from({ length: last }, (_, i) => i + 1)

/** Adds the entries 1 to `count`, with the fields `n` and `pad`. */
async function fill(key: string, count: number, padBytes: number): Promise<void> {
  const add = `for i = 1, ${count} do redis.call('XADD', KEYS[1], i, 'n', i, 'pad', string.rep('x', ${padBytes})) end`
  await redis.eval(add, 1, key)
}

async function search(stream: string, terms: Terms): Promise<number[]> {
  const ids: number[] = []
  for (let paging = {}; ;) {
    const { items, next } = await http.get('/api/entries', { db: 0, stream, ...terms, ...paging })
    for (const { id } of items) ids.push(Number.parseInt(id))
    if (next === null) return ids
    paging = { cursor: next }
  }
}

/** A download that nobody reads yet. */
async function begin(t: Test, path: string, { port, headers }: Http = http): Promise<IncomingMessage> {
  const sent = get({ host: '127.0.0.1', port, path, headers, agent: false })
  t.teardown(() => void sent.destroy())
  return (await once(sent, 'response'))[0]
}

async function rest(reply: IncomingMessage): Promise<string> {
  let text = ''
  await new Promise(resolve =>
    reply
      .on('data', chunk => (text += chunk))
      .on('error', resolve)
      .on('close', resolve),
  )
  return text
}

t.test('a search and a download choose the same entries', async t => {
  await run(
    'XADD orders 1 order 123 data {"to":{"id":7}}',
    'XADD orders 2 order 1234 data {"to":{"id":77}}',
    String.raw`XADD orders 3 other 123 data {"path":"C:\\temp\\x41"}`,
    String.raw`XADD orders 4 order \\host\x41 back\slash grüß`,
    'XADD orders 5-9 order 123',
  )
  const cases: [Terms, number[]][] = [
    [{}, [1, 2, 3, 4, 5]],
    [{ field: 'order', value: '123' }, [1, 5]],
    [{ field: 'order', value: '' }, []],
    [{ contains: '123' }, [1, 2, 3, 5]],
    [{ field: 'data', pointer: '/to/id', value: '7' }, [1]],
    [{ contains: String.raw`C:\\temp\\x41` }, [3]],
    [{ field: 'data', pointer: '/path', value: String.raw`C:\\temp\\x41` }, [3]],
    [{ field: 'data', pointer: '/path', value: String.raw`"C:\\temp\\x41"` }, [3]],
    [{ field: 'data', pointer: '/path', value: String.raw`C:\temp\x41` }, [3]],
    [{ field: 'order', value: String.raw`\\host\x41` }, [4]],
    [{ field: String.raw`back\\slash`, value: 'grüß' }, [4]],
    [{ contains: '123', from: '2', to: '5' }, [2, 3, 5]],
    [{ contains: '123', from: '5-8', to: '2', order: 'asc' }, [2, 3]],
    [{ from: '2', to: '4', order: 'asc' }, [2, 3, 4]],
    [{ from: '2' }, [1, 2]],
    [{ to: '2', order: 'asc' }, [1, 2]],
    [{ from: '9', order: 'asc' }, []],
  ]
  for (const [terms, ids] of cases) {
    const name = JSON.stringify(terms)
    t.strictSame(await search('orders', { ...terms, count: 2 }), terms.order === 'asc' ? ids : ids.toReversed(), name)
    t.strictSame(idsIn(await http.text(pathOf('orders', terms))), ids, `download of ${name}`)
  }
})

t.test('a search tells how far it has come', async t => {
  await fill('steps', 600, 1)
  const terms = { db: 0, stream: 'steps', contains: '7', from: '500' }
  const first = await http.get('/api/entries', { ...terms, count: 2 })
  t.has(first, { items: [{ id: '497-0' }, { id: '487-0' }], next: '487-0', searched: 14, remaining: 486 })
  t.has(await http.get('/api/entries', { ...terms, cursor: '18-0' }), { next: null, searched: 17, remaining: 0 })
  t.strictSame(await search('steps', { contains: 'x', order: 'asc', count: 200 }), upTo(600))
})

t.test('a download is a file of JSON lines that keep every byte', async t => {
  await redis.xadd('a/"b"', 1, 'text', 'é\n', 'bytes', Buffer.from([0xff]))
  const { headers, text } = await http.send(pathOf('a/"b"'))
  t.has(headers, { 'content-disposition': 'attachment; filename="a_b_.jsonl"', 'x-content-type-options': 'nosniff' })
  t.equal(text, String.raw`{"stream":"a/\"b\"","id":"1-0","fields":{"text":"é\n","bytes":{"base64":"/w=="}}}` + '\n')
})

t.test('bad terms and missing rights are refused before the first byte', async t => {
  await run('XADD mine 1 a 1', 'XADD theirs 1 a 1')
  await run('ACL SETUSER reader on >pw %R~mine +@read', 'ACL SETUSER lister on >pw ~* +xrevrange')
  const [reader, lister] = [http.basic('reader', 'pw'), http.basic('lister', 'pw')]
  for (const route of ['/api/entries', '/api/download']) {
    const status = (as: Http, query: string): Promise<number> => as.status(`${route}?db=0&${query}`)
    t.equal(await status(reader, 'stream=mine&contains=1'), 200)
    t.equal(await status(reader, 'stream=theirs&contains=1'), 403)
    t.equal(await status(reader, 'stream=unknown&contains=1'), 403)
    t.equal(await status(lister, 'stream=mine&contains=1'), 403)
    t.equal(await status(http.basic('reader', 'wrong'), 'stream=mine'), 401)
    t.equal(await status(http, 'stream=unknown&contains=1'), 404)
    t.equal(await status(http, 'stream=mine&value=1'), 400)
    t.equal(await status(http, 'stream=mine&to=x'), 400)
    t.equal(await status(http, 'stream=mine&field=a&pointer=x&value=1'), 409)
  }
  t.equal(await lister.status('/api/entries?db=0&stream=mine'), 200, 'a plain list needs no XSCAN')
})

t.test('large downloads', SLOW, async t => {
  // Far more than the buffers of a socket hold.
  const COUNT = 4000
  await fill('large', COUNT, 10_000)

  await t.test('one waits for its reader, and ends at what was the last entry', async t => {
    const reply = await begin(t, pathOf('large'))
    await run(`XADD large ${COUNT + 1} n late`, `XDEL large ${COUNT - 1}`)
    t.strictSame(idsIn(await rest(reply)), upTo(COUNT).toSpliced(-2, 1))
    t.ok(reply.complete)
  })

  await t.test('only four run at a time, and a closed one frees its place', async t => {
    const replies = await Promise.all(upTo(4).map(() => begin(t, pathOf('large'))))
    t.match(await http.send(pathOf('large')), { status: 409, text: '4 downloads are running' })
    for (const reply of replies) reply.destroy()
    await eventually(async () => (await http.status(pathOf('large', { from: '1' }))) === 200)
  })

  await t.test('one that fails midway has no proper end, and says why', async t => {
    await run('ACL SETUSER leaver on >pw ~* +@read')
    for (const [command, reason] of [
      ['ACL SETUSER leaver -xscan', 'NOPERM'],
      ['DEL large', 'There is no such stream'],
    ]) {
      await run('ACL SETUSER leaver +xscan')
      const reply = await begin(t, pathOf('large'), http.basic('leaver', 'pw'))
      await run(command)
      const lines = (await rest(reply)).trimEnd().split('\n')
      t.notOk(reply.complete)
      t.match(lines.pop(), `This download is incomplete: ${reason}`)
      t.strictSame(idsIn(lines.join('\n')), upTo(lines.length))
    }
  })

  await t.test('large entries among small ones are whole, up to the limit', async t => {
    await fill('mixed', 100, 1)
    for (const id of [101, 102]) await redis.xadd('mixed', id, 'pad', 'y'.repeat(3 << 20))
    await redis.xadd('mixed', 103, 'pad', 'y'.repeat(19 << 20))
    const text = await http.text(pathOf('mixed', { from: '102' }))
    t.strictSame(idsIn(text), upTo(102))
    t.equal(JSON.parse(text.split('\n')[101]).fields.pad.length, 3 << 20)
    t.match(await http.send(pathOf('mixed', { to: '103' })), { status: 409, text: 'exceeds 16 MiB' })
    t.strictSame(await search('mixed', { contains: 'yy' }), [103, 102, 101], 'a search has no such limit')
  })
})
