import { once } from 'node:events'
import t, { type Test } from 'tap'
import { viewOf } from '../../../src/base/copy-bytes.js'
import { flushPosted, post, POSTED_BYTES_MAX, POSTED_MAX } from '../../../src/net/outbox.js'
import type { Sender } from '../../../src/net/outbox.js'
import { socketPair } from '../../support/socket-pair.js'

const chunk = Buffer.alloc(256)
const view = viewOf(chunk)

function postText(sender: Sender, text: string, at = 3): boolean {
  return post(sender, chunk, view, at, at + chunk.write(text, at, 'latin1'))
}

async function client(t: Test) {
  const { far, near, fd, received } = await socketPair(t)
  const rests: Buffer[] = []
  const all = async (): Promise<string> => {
    far.resume()
    near.end()
    await once(far, 'end')
    return Buffer.concat(received).latin1Slice()
  }
  return { far, fd, rests, all, notSent: (rest: Buffer) => void rests.push(rest) }
}

t.test('replies of every length reach their own clients, also more than it holds', async t => {
  const clients = [await client(t), await client(t), await client(t)]
  const expected = ['', '', '']
  for (let i = 0; i < 2 * POSTED_MAX + 1; i++) {
    const text = `${i}\xff`.repeat(POSTED_BYTES_MAX).slice(0, 1 + (i % POSTED_BYTES_MAX))
    if (postText(clients[i % 3], text)) expected[i % 3] += text
    else t.fail(`${text.length} bytes were refused`)
  }
  flushPosted()
  flushPosted()
  t.same(await Promise.all(clients.map(({ all }) => all())), expected)
})

t.test('a long reply is refused, and one whose last word would lie beyond its buffer', async t => {
  const one = await client(t)
  t.same([postText(one, 'x'.repeat(POSTED_BYTES_MAX + 1)), postText(one, 'x', chunk.length - 1)], [false, false])
  flushPosted()
  t.equal(await one.all(), '')
})

t.test('what was posted leaves before a reply that is refused', async t => {
  const [writer, reader] = [await client(t), await client(t)]
  t.same([postText(writer, 'id'), postText(reader, 'x'.repeat(POSTED_BYTES_MAX + 1))], [true, false])
  t.equal(await writer.all(), 'id')
})

t.test('what the kernel does not take goes back to its sender, as a copy', async t => {
  const [full, other] = [await client(t), await client(t)]
  const broken = { ...(await client(t)), fd: -1 }
  full.far.pause()
  let posted = ''
  for (let i = 0; full.rests.length === 0; i++) {
    const text = String(i).padEnd(POSTED_BYTES_MAX - 1, '.')
    posted += text
    postText(full, text)
    flushPosted()
  }
  postText(broken, 'lost')
  postText(other, 'there')
  flushPosted()
  t.ok((await full.all()) + full.rests[0].latin1Slice() === posted, `${posted.length} bytes, none twice or missing`)
  t.same([broken.rests.map(String), other.rests, await other.all()], [['lost'], [], 'there'])
})
