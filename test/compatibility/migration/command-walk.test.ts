// Every write command of a real server, with every option, gives the same data on a replica and in an import.
// With MIGRATION_ROUNDS, so do every pair of options and a rewritten AOF.

import { join } from 'node:path'
import t from 'tap'
import { info, until } from '../../server/replication/harness.js'
import { sized } from '../../support/seeded.js'
import { SLOW } from '../../support/slow.js'
import { walkWriteCommands } from './command-walk.js'
import { differences, imported, PRODUCTS, REDIS8, startMillrace, startRedis, VALKEY } from './peers.js'

const IS_LONG = process.env.MIGRATION_ROUNDS !== undefined

// Redis 8.8 has every write command of 7.0.
for (const product of sized([REDIS8, VALKEY], PRODUCTS)) {
  t.test(product.name, { ...SLOW, skip: product.skip }, async t => {
    const flags = '--appendonly yes --aof-use-rdb-preamble no --repl-diskless-sync-delay 0'.split(' ')
    const [primary, replica] = await Promise.all([startRedis(t, product, flags), startMillrace(t)])
    await replica.client.text('REPLICAOF', '127.0.0.1', primary.port)
    await until('the link is up', async () => (await info(replica.client)).master_link_status === 'up')
    t.same(await walkWriteCommands(primary.port, IS_LONG), [], 'everything has run')
    await primary.client.text('SET', 'done', 'yes')
    let failure: string | undefined
    await until('the replica has caught up', async () => {
      failure = (await info(replica.client)).master_link_last_error
      return failure !== undefined || (await replica.client.text('EXISTS', 'done')) === ':1\r\n'
    })
    t.same([failure, (await info(primary.client)).sync_full], [undefined, '1'], 'one full sync')
    t.same(await differences(primary, replica, '--retries', '0'), [], 'replica')
    const log = join(primary.dir, 'appendonlydir')
    t.same(await differences(primary, await imported(t, log), '--retries', '0'), [], 'AOF')
    if (!IS_LONG) return
    await primary.client.text('BGREWRITEAOF')
    await until('the AOF is rewritten', async () => {
      return !/aof_rewrite_(in_progress|scheduled):1/.test(await primary.client.text('INFO', 'persistence'))
    })
    // A rewrite as commands loses the pending entries that were deleted, in Redis too.
    await primary.client.text('DEBUG', 'LOADAOF')
    t.same(await differences(primary, await imported(t, log), '--retries', '0'), [], 'rewritten AOF')
  })
}
