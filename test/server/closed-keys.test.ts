import t from 'tap'
import { startInProcess } from '../support/in-process.js'
import { SLOW } from '../support/slow.js'
import { tempDir } from '../support/temp-dir.js'

t.test('KEYS and SCAN list many closed keys without opening them', SLOW, async t => {
  const { server, connect } = await startInProcess(t, tempDir(t))
  const client = await connect()
  const prefix = '\xe9'.repeat(400)
  await client.text('DEBUG', 'POPULATE', 5000, Buffer.from(prefix, 'latin1'))
  await client.text('SAVE')
  await client.text('DEBUG', 'RELOAD')
  const expected = Array.from({ length: 5000 }, (_, i) => `${prefix}:${i}`)
    .sort()
    .join()
  for (const line of ['KEYS *', 'SCAN 0 COUNT 1000000000', "EVAL return(redis.call('KEYS','*')) 0"]) {
    const names = (await client.text(...line.split(' '))).split('\r\n').filter(part => part.startsWith(prefix))
    t.ok(names.sort().join() === expected, line)
  }
  t.equal(server.keyspace.openKeys, 0)
})

t.test('a closed key keeps its encoding and the expiry of its fields', async t => {
  const { server, connect } = await startInProcess(t, tempDir(t))
  const client = await connect()
  for (const line of ['SET s 1', 'APPEND s 2', 'HSET h a 1 b 2', 'HEXPIRE h 1000 FIELDS 1 a', 'SAVE']) {
    await client.text(...line.split(' '))
  }
  const { keyspace } = server
  const deadline = keyspace.database(0).findEvenExpired('h')!.fieldDeadline
  keyspace.unloadAll()
  t.equal(keyspace.openKeys, 0)
  t.equal(await client.text('OBJECT', 'ENCODING', 's'), '$3\r\nraw\r\n')
  t.ok(deadline)
  t.equal(keyspace.database(0).findEvenExpired('h')!.fieldDeadline, deadline)
})
