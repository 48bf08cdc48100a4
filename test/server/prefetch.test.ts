// A group that takes a few entries at a time gets them from its prefetch buffer, which shows every later change.

import t from 'tap'
import { startInProcess } from '../support/in-process.js'
import { seeded, sized } from '../support/seeded.js'
import { tempDir } from '../support/temp-dir.js'
import { unloadEverything } from '../support/unload.js'

const bulk = text => `$${text.length}\r\n${text}\r\n`
const wireOf = entries =>
  `*2\r\n${bulk('s')}*${entries.length}\r\n` +
  entries.map(({ n, value }) => `*2\r\n${bulk(`${n}-0`)}*2\r\n${bulk('f')}${bulk(value)}`).join('')

/** A stream `s` with the groups `g` and `h`, and its model. */
async function started(t, values = {}) {
  const node = await startInProcess(t, tempDir(t), { packedMaxBytes: 0, appendfsync: 'no', ...values })
  const client = await node.connect()
  const model = { entries: [], last: 0, g: 0, h: 0 }
  const ask = line => client.text(...line.split(' '))
  await client.lines(['XGROUP CREATE s g 0 MKSTREAM', 'XGROUP CREATE s h 0'])
  const add = async (count, bytesOf = () => 1000, fill = 'v') => {
    const added = Array.from({ length: count }, () => ({
      n: ++model.last,
      value: `${model.last}`.padEnd(bytesOf(), fill),
    }))
    model.entries.push(...added)
    await client.lines(added.map(({ n, value }) => `XADD s ${n}-0 f ${value}`))
  }
  const next = (group, count) => {
    const taken = model.entries.filter(({ n }) => n > model[group]).slice(0, count)
    model[group] = taken.at(-1)?.n ?? model[group]
    return taken
  }
  const replyOf = (...parts) => {
    const filled = parts.filter(part => part.length > 0)
    return filled.length === 0 ? '*-1\r\n' : `*${filled.length}\r\n${filled.map(wireOf).join('')}`
  }
  /** Resolves with what is wrong about the replies. */
  const read = async (times, count = 1, group = 'g') => {
    for (let i = 0; i < times; i++) {
      const got = await ask(`XREADGROUP GROUP ${group} c COUNT ${count} STREAMS s >`)
      if (got !== replyOf(next(group, count))) return `at ${model[group]}: ${got.slice(0, 60)}`
    }
    return undefined
  }
  const isBuffered = () => node.server.keyspace.database(0).peek('s').value.group('g').hasPrefetched(1)
  const remove = async (line, keeps) => {
    model.entries = model.entries.filter(({ n }) => keeps(n))
    await ask(line)
  }
  return { ...node, client, model, ask, add, next, replyOf, read, isBuffered, remove }
}

t.test('a first read takes no copy, and later ones do', async t => {
  const { server, add, read, isBuffered, ask } = await started(t)
  await add(300)
  await unloadEverything(server)
  t.equal(await read(1), undefined)
  t.notOk(isBuffered())
  t.equal(await read(10), undefined)
  t.ok(isBuffered())
  await ask('DEL s')
  await ask('SAVE')
  t.equal(server.keyspace.rows.cache.bytesUsed, 0, 'the copy goes with its group')
})

t.test('the copy outlives the removal of delivered entries, and no other', async t => {
  const { add, read, isBuffered, remove, model, ask } = await started(t)
  await add(600)
  t.equal(await read(8), undefined)
  await remove('XDEL s 8-0', n => n !== 8)
  await remove('XTRIM s MINID 4', n => n >= 4)
  t.equal(await read(1), undefined)
  t.ok(isBuffered())
  await ask(`XGROUP SETID s g ${(model.g = 6)}`)
  t.equal(await read(20), undefined, 'a rewind does not bring a deleted entry back')
  t.ok(isBuffered())
  await remove(`XDEL s ${model.g + 2}-0`, n => n !== model.g + 2)
  await ask(`XSETID s ${model.last} MAXDELETEDID 0-1`)
  t.equal(await read(20), undefined, 'a deletion ahead counts, whatever the stream says of it')
  t.ok(isBuffered())
  await remove(`XTRIM s MINID ${model.g + 3}`, n => n >= model.g + 3)
  t.equal(await read(20), undefined)
})

t.test('entries that a command has taken outlive the eviction of their copy', async t => {
  const { server, add, read } = await started(t)
  await add(300)
  await read(8)
  const { buffers, cache } = server.keyspace.rows
  const group = server.keyspace.database(0).peek('s').value.group('g')
  buffers.open(false)
  const { bytes, from, to } = group.prefetched(1)
  cache.evictAll()
  t.notOk(group.hasPrefetched(1))
  t.match(bytes.latin1Slice(from, to), /^\*2\r\n\$3\r\n9-0\r\n.*\r\n9v{999}\r\n$/s)
  buffers.close()
})

t.test('IDs that come again have their new entries', async t => {
  const { add, read, isBuffered, remove, model, ask } = await started(t)
  await add(300)
  t.equal(await read(8), undefined)
  t.ok(isBuffered())
  await remove('XTRIM s MAXLEN 0', () => false)
  t.equal(await ask(`XSETID s ${(model.last = 1)}`), '+OK\r\n')
  await add(300, () => 1000, 'w')
  t.equal(await read(8), undefined)
})

for (const [name, values] of Object.entries({
  'in pages': {},
  'with chunks': { packedMaxBytes: 8192 },
  'with a tiny cache': { pageCacheBytes: 64 * 1024 },
})) {
  t.test(`every read equals the model: ${name}`, async t => {
    const rng = seeded()
    t.comment(`SEED=${rng.seed}`)
    const { server, client, model, ask, add, next, replyOf, read, remove } = await started(t, values)
    const near = () => Math.max(model.g + rng.between(-10, 20), 1)
    const sizes = () => (rng.chance(0.01) ? 50_000 : rng.pick([10, 300, 1000, 3000]))
    const wrong = []
    const check = (got, wanted) => got === wanted || wrong.push(got.slice(0, 80))
    const twice = 'XREADGROUP GROUP g c COUNT 2 STREAMS s s > >'
    const changes = [
      (n = near()) => remove(`XDEL s ${n}-0`, other => other !== n),
      (n = near()) => remove(`XTRIM s MINID ${n}`, other => other >= n),
      () => ask(`XGROUP SETID s g ${(model.g = near())}`),
      () => unloadEverything(server),
      () => ask('SAVE'),
      async () => check(await ask(twice), replyOf(next('g', 2), next('g', 2))),
      async () => {
        const [before, n] = [replyOf(next('g', 1)), model.g + 1]
        model.entries = model.entries.filter(entry => entry.n !== n)
        const one = 'XREADGROUP GROUP g c COUNT 1 STREAMS s >'
        await client.lines(['MULTI', one, `XDEL s ${n}-0`, one])
        check((await ask('EXEC')).replace(/\r\n:[01]\r\n/, '\r\n'), `*3\r\n${before}${replyOf(next('g', 1))}`)
      },
    ]
    for (let step = 0; step < sized(30, 1000); step++) {
      if (model.last - model.g < 150) await add(200, sizes)
      const fault = await read(rng.between(1, 14), rng.pick([1, 1, 3]), rng.pick(['g', 'g', 'g', 'h']))
      if (fault !== undefined) wrong.push(fault)
      await rng.pick(changes)()
    }
    t.same(wrong, [])
  })
}
