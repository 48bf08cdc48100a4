// Counts words through the queue that words.py uses too. It either works, or adds a job and prints its result.

import { JobQueue } from 'millrace-client'

const [port, action, text] = process.argv.slice(2)
if (!/^\d+$/.test(port) || action !== (text === undefined ? 'work' : 'add')) {
  console.error('usage: node examples/python/words.mjs PORT work | PORT add TEXT')
  process.exit(2)
}

// With this encoding, a Date is stored as a string that Python can read.
const queue = new JobQueue('words', { redis: `redis://127.0.0.1:${port}`, encoding: 'json' })
if (action === 'work') {
  process.once('SIGTERM', () => queue.close({ graceMs: 10_000 }))
  await queue.work(({ data }) => ({
    words: data.text.match(/\S+/g)?.length ?? 0,
    day: data.at.slice(0, 10),
    by: 'node',
  }))
} else {
  const { id } = await queue.add({ text, at: new Date() }, { name: 'count', tenant: 'acme' })
  console.log(JSON.stringify(await queue.result(id, { timeoutMs: Infinity })))
  await queue.close()
}
