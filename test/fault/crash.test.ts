// kill -9 under pipelined load, again and again: what was acknowledged is there, nothing is there twice, groups and
// pending entries agree with the model. CRASH_ROUNDS rounds per durability mode (2 or 3; npm run test:long sets 50).

import t from 'tap'
import { RespClient } from '../support/resp-client.js'
import { seeded, sized } from '../support/seeded.js'
import { startServer } from '../support/start-server.js'
import { tempDir } from '../support/temp-dir.js'
import { until } from '../support/until.js'
import { Journey } from './journey.js'

const ROUNDS = Number(process.env.CRASH_ROUNDS ?? sized(2, 3))
const CLIENTS = sized(3, 6)
/** Of all clients in one round. In two rounds, a journey gets to renew its group. */
const OPERATIONS = sized<[min: number, max: number]>([1600, 2200], [3100, 20_000])

for (const appendfsync of ['everysec', 'always']) {
  t.test(`kill -9 under load loses nothing acknowledged, appendfsync ${appendfsync}`, async t => {
    const rng = seeded()
    t.comment(`SEED=${rng.seed}`)
    const dir = tempDir(t)
    const journeys = Array.from({ length: CLIENTS }, (_, i) => new Journey(String(i), rng.below(2 ** 30)))
    // Small triggers, so that checkpoints are cut and written in the middle of the load.
    const args = ['--appendfsync', appendfsync, '--checkpoint-dirty-bytes', '1mb', '--page-cache-bytes', '1mb']
    for (let round = 1; round <= ROUNDS; round++) {
      const server = await startServer({ dir, args })
      const clients = await Promise.all(journeys.map(() => RespClient.connect(server.port)))
      const checker = await RespClient.connect(server.port)
      for (const [i, journey] of journeys.entries()) {
        const wrong = await journey.verify(checker)
        t.equal(wrong, undefined, `round ${round}, client ${i}: the state is that of the model`)
      }
      const acknowledged = (): number => journeys.reduce((sum, journey) => sum + journey.acknowledged, 0)
      const before = acknowledged()
      const travels = Promise.all(journeys.map((journey, i) => journey.travel(clients[i])))
      const passed = (count: number) => Promise.race([travels, until(() => acknowledged() >= before + count)])
      const count = rng.between(...OPERATIONS)
      // However short the round is, a checkpoint begins in it.
      await passed(count * rng.fraction())
      await checker.text('BGSAVE', 'SCHEDULE')
      await passed(count)
      await server.kill9()
      await travels
      checker.close()
      t.comment(`round ${round}: ${acknowledged() - before} operations were acknowledged`)
    }
    const server = await startServer({ dir, args })
    t.teardown(async () => void (await server.stop()))
    const checker = await RespClient.connect(server.port)
    for (const journey of journeys) t.equal(await journey.verify(checker), undefined, 'the last crash too')
    checker.close()
  })
}
