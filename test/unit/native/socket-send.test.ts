import { once } from 'node:events'
import t from 'tap'
import { sendEach, sendBuffers, sendRange, shutDown } from '../../../src/native/socket-send.js'
import { socketPair } from '../../support/socket-pair.js'

t.test('the addon sends buffers in order, as many as one call takes', async t => {
  const { far, near, fd, received } = await socketPair(t)
  const buffers = Array.from({ length: 100 }, (_, i) => Buffer.from(`${i},`))
  const text = Buffer.concat(buffers.slice(0, 64)).toString()
  t.equal(sendBuffers(fd, [Buffer.from('-view-of-').subarray(1, 8), Buffer.alloc(0), Buffer.from(' ')]), 8)
  t.equal(sendBuffers(fd, buffers), text.length)
  near.end()
  await once(far, 'end')
  t.equal(Buffer.concat(received).toString(), `view-of ${text}`)
})

t.test('the addon takes what the kernel takes, and says when it takes nothing', async t => {
  const { far, near, fd, received } = await socketPair(t)
  far.pause()
  const buffer = Buffer.alloc(1 << 20, 'x')
  let bytes = 0
  let sent = sendBuffers(fd, [buffer])
  for (; sent > 0; sent = sendBuffers(fd, [buffer])) bytes += sent
  t.equal(sent, -11)
  far.resume()
  near.end()
  await once(far, 'end')
  t.equal(Buffer.concat(received).length, bytes)
})

t.test('a closed descriptor and wrong arguments are refused', async t => {
  t.equal(sendBuffers(-1, [Buffer.from('x')]), -9)
  t.equal(sendBuffers(0, [{} as Uint8Array]), -22)
  t.same(
    [sendRange(0, Buffer.alloc(4), 1, 5), sendRange(0, Buffer.alloc(4), -1, 2), sendRange(0, Buffer.alloc(4), 3, 2)],
    [-22, -22, -22],
  )
})

t.test('a side that was shut down is seen to end by the other', async t => {
  const { far, fd, received } = await socketPair(t)
  t.equal(sendRange(fd, Buffer.from('.last.'), 1, 5), 4)
  t.equal(shutDown(fd), 0)
  await once(far, 'end')
  t.equal(Buffer.concat(received).toString(), 'last')
  t.equal(sendBuffers(fd, [Buffer.from('later')]), -32)
  t.equal(shutDown(-1), -9)
})

t.test('of several sends each has its own result, and one beyond the bytes ends them', async t => {
  const { far, near, fd, received } = await socketPair(t)
  const bytes = Buffer.from('abcdef')
  const sends = Int32Array.of(fd, 4, 6, -1, 0, 1, fd, 0, 3)
  t.same([sendEach(bytes, sends, 3), sends[0], sends[3], sends[6]], [0, 2, -9, 3])
  t.same([sendEach(bytes, Int32Array.of(fd, 0, 7), 1), sendEach(bytes, Int32Array.of(fd, 0, 1), 2)], [-22, -22])
  near.end()
  await once(far, 'end')
  t.equal(Buffer.concat(received).toString(), 'efabc')
})
