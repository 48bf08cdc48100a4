import t from 'tap'
import { startInProcess } from '../../support/in-process.js'
import { tempDir } from '../../support/temp-dir.js'

t.test('the body of an HTTP request is not executed', async t => {
  const { connect, lines } = await startInProcess(t, tempDir(t))
  const heads = ['POST / HTTP/1.1', 'post', 'PUT / HTTP/1.0', 'GET / HTTP/1.1\r\nHost: a', 'host:a', 'MULTI\r\nHost: a']
  for (const head of heads) {
    const client = await connect()
    client.send(`${head}\r\n\r\nDISCARD\r\nSET written 1\r\nQUIT\r\n`)
    await client.closed()
  }
  const replies = await (await connect()).lines(['EXISTS written', 'SET POST HTTP/1.1', 'POSTS', 'PING'])
  t.match(replies, [':0', '+OK', '-ERR unknown command', '+PONG'])
  t.equal(lines.filter(line => line.includes('SECURITY ATTACK')).length, 1)
})

t.test('redis.log writes one line of text', async t => {
  const { connect, lines } = await startInProcess(t, tempDir(t))
  const message = Buffer.from('é\x1b[2J\x9b\r\nforged')
  await (await connect()).text('EVAL', 'redis.log(redis.LOG_WARNING, ARGV[1])', 0, message)
  t.match(lines.join(''), '# é\\x1b[2J\\x9b\\r\\nforged\n')
})
