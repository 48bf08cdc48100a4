import t from 'tap'
import { hasRoomFor } from '../../../src/native/memory-room.js'
import { outputOfLimited } from '../../support/limited-process.js'
import { SLOW } from '../../support/slow.js'

t.test('there is room while the system gives it', async t => {
  for (let i = 0; i < 64; i++) t.ok(hasRoomFor(1 << 20))
})

t.test('a process near its limit is told before it reaches it', SLOW, async t => {
  const output = outputOfLimited(
    t,
    `const { hasRoomFor } = await load('src/native/memory-room.ts')
    limitMemory()
    const large = hasRoomFor(560_000_000)
    const held = []
    while (hasRoomFor(65536)) held.push(Buffer.allocUnsafeSlow(65536).fill(1))
    console.log(large, held.length)`,
  )
  if (output === undefined) return
  const [large, chunks] = output.trim().split(' ')
  t.equal(large, 'false', 'what is asked for in one go counts')
  // The headroom is 64 MiB. The bound allows for memory that a garbage collection frees after the limit is set.
  t.ok(Number(chunks) > 1000 && Number(chunks) < (450_000_000 - 32 * 1024 * 1024) / 65536, `${chunks} chunks`)
})
