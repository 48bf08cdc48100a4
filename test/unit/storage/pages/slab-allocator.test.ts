import t from 'tap'
import { slabBytes } from '../../../../src/storage/pages/slab-allocator.js'

t.test('short pieces share small slabs without touching each other; long ones have their own', async t => {
  const sizes = Array.from({ length: 200 }, (_, n) => [352, 1, 792, 1024][n % 4])
  const pieces = sizes.map((bytes, n) => slabBytes(bytes).fill(n))
  t.ok(pieces.every((piece, n) => piece.equals(Buffer.alloc(sizes[n], n))))
  const slabs = new Set(pieces.map(piece => piece.buffer))
  t.ok(slabs.size <= pieces.length / 4, `${slabs.size} slabs`)
  t.ok([...slabs].every(slab => slab.byteLength === 4096))
  t.equal(slabBytes(1025).buffer.byteLength, 1025)
})
