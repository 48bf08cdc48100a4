import t from 'tap'
import { InvariantError } from '../../../src/base/assert.js'
import { Holder, isPooled, PooledBuffer } from '../../../src/base/buffer-pool.js'
import '../../support/own-process.js'

t.test('a buffer is given out again only after its holder has released it', async t => {
  const buffer = PooledBuffer.take(5000, Holder.Thread)
  t.not(PooledBuffer.take(5000, Holder.Thread), buffer)
  for (const other of [Holder.Fetch, Holder.Command, Holder.Reply])
    t.throws(() => buffer.release(other), InvariantError)
  buffer.pass(Holder.Thread, Holder.Reply).release(Holder.Reply)
  t.throws(() => buffer.release(Holder.Reply), InvariantError, 'not twice')
  t.equal(PooledBuffer.take(8192, Holder.Command), buffer)
  t.ok(isPooled(buffer.bytes.subarray(7, 9)))
})

t.test('an abandoned buffer is ordinary memory', async t => {
  const buffer = PooledBuffer.take(100, Holder.Command)
  buffer.abandon(Holder.Command)
  t.notOk(isPooled(buffer.bytes))
  t.throws(() => buffer.release(Holder.Command), InvariantError)
})

t.test('the pool keeps 4 MiB at most, and large buffers make room for small ones', async t => {
  const takeMany = (count: number, bytes: number) =>
    Array.from({ length: count }, () => PooledBuffer.take(bytes, Holder.Fetch))
  const [large, small] = [takeMany(40, 256 << 10), takeMany(64, 16 << 10)]
  for (const buffer of [...large, ...small]) buffer.release(Holder.Fetch)
  t.equal(takeMany(64, 16 << 10).filter(buffer => small.includes(buffer)).length, 64)
  t.equal(takeMany(40, 256 << 10).filter(buffer => large.includes(buffer)).length, 12)
})
