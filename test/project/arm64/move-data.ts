// Data moves between the architectures. Run by run.mjs, under which `node` in PATH is that of arm64.

import { Redis } from 'ioredis'
import t from 'tap'
import { stateOf, writeRound } from '../../compatibility/formats/workload.js'
import { startServer } from '../../support/start-server.js'
import { tempDir } from '../../support/temp-dir.js'

const MACHINES = { x86_64: [process.execPath], arm64: ['node'] }

for (const [from, to] of [
  ['x86_64', 'arm64'],
  ['arm64', 'x86_64'],
] as const) {
  t.test(`the store, the journal and a dump of ${from} open on ${to}`, async t => {
    const dir = tempDir(t)
    const open = async (machine: keyof typeof MACHINES) => {
      const server = await startServer({ dir, through: MACHINES[machine], args: ['--bind', '127.0.0.1'] })
      const client = new Redis(server.port, '127.0.0.1', { protocol: 2 })
      const kill = (): Promise<void> => (client.disconnect(), server.kill9())
      t.teardown(kill)
      t.match(await client.info('server'), new RegExp(`^os:.* ${machine}`, 'm'))
      return { client, kill }
    }
    const writer = await open(from)
    await writeRound(writer.client, 1)
    await writer.client.save()
    await writeRound(writer.client, 2)
    const state = await stateOf(writer.client)
    const dump = await writer.client.dumpBuffer('stream')
    await writer.kill()

    const { client } = await open(to)
    t.same(await stateOf(client), state)
    await client.restore('copy', 0, dump)
    t.same(await client.xrange('copy', '-', '+'), await client.xrange('stream', '-', '+'))
    t.equal(await client.save(), 'OK')
  })
}
