import { setImmediate as nextTurn } from 'node:timers/promises'
import t from 'tap'
import { ReplyError } from '../../../../src/base/errors.js'
import { awaited, step } from '../../../../src/base/steps.js'
import { defineServerCommand, Flag } from '../../../../src/commands/table/spec.js'
import { PageMiss } from '../../../../src/storage/cache/page-misses.js'
import { ExecHarness } from '../../../support/exec-harness.js'

/** A harness whose command LONG is the generator `run`. */
function setUp(t, run) {
  const row = { arity: 1, flags: Flag.Write, summary: 'For this test.' }
  const harness = new ExecHarness([
    defineServerCommand({ ...row, name: 'long', run }),
    defineServerCommand({ ...row, name: 'short', run: ({ reply }) => reply.ok() }),
  ])
  t.teardown(() => harness.close())
  const client = harness.client()
  const turns = async (count = 10) => {
    for (let i = 0; i < count; i++) await nextTurn()
    harness.endTick()
    return client.received()
  }
  return { harness, client, turns }
}

t.test('each step is a journal record, and others run between two steps', async t => {
  const { harness, client, turns } = setUp(t, function* (ctx) {
    for (const name of ['a', 'b', 'c']) yield* step(() => ctx.effect('DEL', name))
    ctx.reply.ok()
  })
  t.equal(client.ask('long'), '')
  t.same([harness.sink.records, harness.client().ask('short')], [[['0:DEL a']], '+OK\r\n'])
  t.equal(await turns(), '+OK\r\n')
  t.same(harness.sink.records, [['0:DEL a'], ['0:DEL b'], ['0:DEL c']])
})

t.test('a transaction runs all steps at once, as one record', async t => {
  const { harness, client } = setUp(t, function* (ctx) {
    for (const name of ['a', 'b']) yield* step(() => ctx.effect('DEL', name))
    ctx.reply.ok()
  })
  for (const name of ['multi', 'long']) client.ask(name)
  t.equal(client.ask('exec'), '*1\r\n+OK\r\n')
  t.same(harness.sink.records, [['0:DEL a', '0:DEL b']])
})

t.test('a miss repeats its step, and no earlier one', async t => {
  const calls = []
  const { client, turns } = setUp(t, function* (ctx) {
    yield* step(() => calls.push('first'))
    const count = yield* step(() => {
      if (calls.push('second') < 4) throw new PageMiss([])
      return calls.length
    })
    ctx.reply.integer(count)
  })
  client.ask('long')
  t.equal(await turns(), ':4\r\n')
  t.same(calls, ['first', 'second', 'second', 'second'])
})

t.test('an error says whether an earlier step has changed something', async t => {
  for (const [change, reply] of [
    [() => {}, /^-ERR no/],
    [ctx => ctx.effect('DEL', 'a'), /^-UNCONFIRMED .*: ERR no/],
    [ctx => ctx.changedSession(), /^-UNCONFIRMED .*: ERR no/],
  ]) {
    const { client, turns } = setUp(t, function* (ctx) {
      yield* step(() => change(ctx))
      yield* step(() => {
        throw new ReplyError('ERR no')
      })
    })
    client.ask('long')
    t.match(await turns(), reply)
    t.equal(client.ask('short'), '+OK\r\n')
  }
})

t.test('a command whose client has gone gets no further step, and cleans up', async t => {
  const calls = []
  const { client, turns } = setUp(t, function* () {
    try {
      for (;;) yield* step(() => calls.push('step'))
    } finally {
      calls.push('end')
    }
  })
  client.ask('long')
  client.session.onClose()
  await turns()
  t.same(calls, ['step', 'end'])
})

t.test('a promise holds back its client, and only that client', async t => {
  const work = Promise.withResolvers()
  const { harness, client, turns } = setUp(t, function* ({ reply }) {
    reply.integer(yield* awaited(work.promise))
  })
  t.same([client.ask('long'), client.session.halted, harness.client().ask('short')], ['', true, '+OK\r\n'])
  work.resolve(7)
  t.same([await turns(), client.session.halted], [':7\r\n', false])
})

t.test('a promise that fails is answered with its reason; so is an answer that throws', async t => {
  const promises = [() => Promise.reject(new Error('no room')), () => Promise.resolve()]
  const { client, turns } = setUp(t, function* () {
    yield* awaited(promises.shift()())
    throw new ReplyError('ERR not so')
  })
  for (const reply of ['-ERR no room\r\n', '-ERR not so\r\n']) {
    client.ask('long')
    t.equal(await turns(), reply)
  }
})

t.test('in a transaction nobody waits for a promise', async t => {
  const { client } = setUp(t, function* ({ reply }) {
    yield* awaited(Promise.reject(new Error('unheard')))
    reply.ok()
  })
  for (const name of ['multi', 'long']) client.ask(name)
  t.equal(client.ask('exec'), '*1\r\n+OK\r\n')
})

t.test('a client that went away during a promise is not answered', async t => {
  let isAnswered = false
  const { client, turns } = setUp(t, function* () {
    yield* awaited(Promise.resolve())
    isAnswered = true
  })
  client.ask('long')
  client.session.onClose()
  await turns()
  t.equal(isAnswered, false)
})
