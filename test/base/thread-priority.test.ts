import { readdirSync } from 'node:fs'
import { getPriority } from 'node:os'
import t from 'tap'
import { RespClient } from '../support/resp-client.js'
import { startServer } from '../support/start-server.js'

const skip = (process.platform !== 'linux' || getPriority() > 9) && 'threads cannot be lowered here'

t.test('of a server the threads of V8 and that of checkpoints stand back, and no others', { skip }, async t => {
  const server = await startServer()
  t.teardown(() => server.stop())
  const client = await RespClient.connect(server.port)
  await client.text('SET', 'k', 'v')
  await client.text('SAVE')
  client.close()
  const stepsOf = (id: number): number => getPriority(id) - getPriority()
  const steps = readdirSync(`/proc/${server.pid}/task`).map(Number).map(stepsOf)
  t.equal(stepsOf(server.pid), 0)
  t.same(
    steps.filter(n => n !== 0),
    [5, 5, 5, 5, 5, 5],
  )
})
