import t from 'tap'
import { InvariantError } from '../../../src/base/assert.js'
import { Holder, pooledOf, PooledBuffer, sweepPool } from '../../../src/base/buffer-pool.js'
import { Loans } from '../../../src/resp/loans.js'
import '../../support/own-process.js'

t.test('a buffer is given out again only after its holder has released it', async t => {
  const buffer = PooledBuffer.take(5000, Holder.Thread)
  t.not(PooledBuffer.take(5000, Holder.Thread), buffer)
  for (const other of [Holder.Fetch, Holder.Command, Holder.Reply])
    t.throws(() => buffer.release(other), InvariantError)
  buffer.pass(Holder.Thread, Holder.Reply).release(Holder.Reply)
  t.throws(() => buffer.release(Holder.Reply), InvariantError, 'not twice')
  t.equal(PooledBuffer.take(8192, Holder.Command), buffer)
  t.ok(pooledOf(buffer.bytes.subarray(7, 9)))
})

t.test('an abandoned buffer is ordinary memory', async t => {
  const buffer = PooledBuffer.take(100, Holder.Command)
  buffer.abandon(Holder.Command)
  t.notOk(pooledOf(buffer.bytes))
  t.throws(() => buffer.release(Holder.Command), InvariantError)
})

t.test('the pool keeps 16 MiB at most, and large buffers make room for small ones', async t => {
  const takeMany = (count: number, bytes: number) =>
    Array.from({ length: count }, () => PooledBuffer.take(bytes, Holder.Fetch))
  const [large, small] = [takeMany(80, 256 << 10), takeMany(64, 16 << 10)]
  for (const buffer of [...large, ...small]) buffer.release(Holder.Fetch)
  t.equal(takeMany(64, 16 << 10).filter(buffer => small.includes(buffer)).length, 64)
  t.equal(takeMany(80, 256 << 10).filter(buffer => large.includes(buffer)).length, 60)
})

t.test('a buffer that unsent output refers to is reused only after that output has left', async t => {
  const [first, second] = [1, 2].map(() => PooledBuffer.take(40_000, Holder.Window))
  const loans = new Loans()
  loans.add(first, 100)
  loans.add(second, 50)
  for (const buffer of [first, second]) buffer.release(Holder.Window)
  const take = () => PooledBuffer.take(40_000, Holder.Window)
  loans.settle(51)
  t.notOk([first, second].includes(take()))
  loans.settle(50)
  t.equal(take(), first)
  t.not(take(), second)
  loans.settle(0)
  t.same([take() === second, loans.bytes], [true, 0])
})

t.test('the pool gives up what nobody has needed between two sweeps', async t => {
  const discarded: Buffer[] = []
  const [idle, busy] = [1, 2].map(() => PooledBuffer.take(1 << 20, Holder.Parser))
  for (const buffer of [idle, busy]) buffer.release(Holder.Parser)
  for (let sweeps = 0; sweeps < 2; sweeps++) {
    PooledBuffer.take(1 << 20, Holder.Parser).release(Holder.Parser)
    sweepPool(bytes => discarded.push(bytes))
  }
  t.ok(discarded.includes(idle.bytes))
  t.equal(PooledBuffer.take(1 << 20, Holder.Parser), busy)
})
