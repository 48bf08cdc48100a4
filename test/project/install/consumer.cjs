// node consumer.cjs require|import [PORT]: runs one job through the installed packages, on an embedded server if no
// port is given, and prints what it saw.

const { mkdtempSync } = require('node:fs')
const { Redis } = require('ioredis')

const [loader, port] = process.argv.slice(2)
const load = loader === 'require' ? require : name => import(name)

async function main() {
  const { startServer } = await load('millrace')
  const { MessageQueue, HandlerTimeoutError } = await load('millrace-client/queue')
  const { Materializer } = await load('millrace-client/mailbox')
  const library = await load('millrace-client/worker')
  const server = port ? undefined : await startServer({ port: 0, bind: '127.0.0.1', dir: mkdtempSync('data-') })
  const redis = new Redis(Number(port ?? server.port), '127.0.0.1')
  let handler
  const handled = new Promise(resolve => (handler = async () => resolve('handled')))
  const authority = new library.RedisAuthority(redis, loader)
  const stream = `{${loader}}:work`
  const stop = new AbortController()
  const worker = await library.Worker.start({ redis, stream, group: 'g', authority, handler, signal: stop.signal })
  await authority.dispatch({ stream, jobId: 'first', fields: { image: 'a.png' } })
  const sharesClasses = HandlerTimeoutError === library.HandlerTimeoutError
  console.log(await handled, await redis.save(), MessageQueue.name, Materializer.name, sharesClasses)
  stop.abort()
  await worker.ended
  await redis.quit()
  await server?.close()
}

void main()
