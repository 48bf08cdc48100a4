// The walk in steps: it finds any corrupt record however small its steps are, and nothing while a server writes.

import { randomBytes } from 'node:crypto'
import { join } from 'node:path'
import t from 'tap'
import { findingText } from '../../../src/integrity/finding-text.js'
import type { Finding } from '../../../src/integrity/key-check.js'
import { checkStore, StoreWalk } from '../../../src/integrity/store-walk.js'
import { Environment } from '../../../src/storage/lmdb/environment.js'
import { TABLE_NAMES } from '../../../src/storage/lmdb/table-name.js'
import { Table } from '../../../src/storage/row.js'
import { damage, fill, filledFolder, flip, remove } from '../../server/cli/admin/damage.js'
import { startNode } from '../../server/replication/harness.js'
import { seeded } from '../../support/seeded.js'
import { SLOW } from '../../support/slow.js'
import { flipText } from './corrupt-store.js'

t.setTimeout(300_000)

async function walk(dir: string, between?: () => Promise<unknown>) {
  const environment = new Environment(join(dir, 'store'), 'read')
  const result = { findings: [] as string[], steps: 0, bytes: 0 }
  const found = (finding: Finding) => void (finding.recoverable || result.findings.push(findingText(finding)))
  const read = (bytes: number) => void (result.bytes += bytes)
  try {
    for (const _ of new StoreWalk({ environment, found, read }, { isLive: true, pagesPerStep: 2 }).steps()) {
      result.steps++
      await between?.()
    }
  } finally {
    await environment.close()
  }
  return result
}

t.test('a changed or missing record of any table is found', SLOW, async t => {
  const random = seeded()
  t.comment(`seed ${random.seed}`)
  const dir = await filledFolder(t)
  const store = join(dir, 'store')
  t.same((await walk(dir)).findings, [])
  for (const table of [Table.Server, Table.Directory, Table.Metadata, Table.Blocks, Table.Pages, Table.Parts]) {
    const environment = new Environment(store, 'read')
    const rows = environment.countOf(table)
    await environment.close()
    const isReferenced = table !== Table.Server && table !== Table.Directory && table !== Table.Parts
    for (const change of isReferenced ? [flip, remove] : [flip]) {
      const place = random.below(rows)
      const undo = await damage(store, table, (_, at) => at === place, change)
      t.not((await walk(dir)).findings.length, 0, `${change.name} row ${place} of ${TABLE_NAMES[table]}`)
      await undo()
    }
  }
})

t.test('a changed name in the directory is found, also if it stays in order', async t => {
  const node = await startNode(t, { packedMaxBytes: 0 })
  await node.say('MSET a-first 1 d-second 2 x-third 3')
  await node.server.close()
  flipText(node.dir, 'd-second')
  t.match((await walk(node.dir)).findings[0], /Table directory cannot be read/)
  const environment = new Environment(join(node.dir, 'store'), 'read')
  const audit = checkStore(environment, () => undefined)
  await environment.close()
  t.match(audit.findings[0].what, /Table directory cannot be read/)
})

t.test('a large value takes many steps, which together read every page', async t => {
  const node = await startNode(t, { scrubInterval: 0 })
  const values = Array.from({ length: 400 }, () => randomBytes(4000).toString('hex'))
  await node.say(...values.map(value => `XADD q * v ${value}`))
  await node.server.close()
  const sound = await walk(node.dir)
  t.ok(sound.bytes > 400 * 8000 && sound.bytes < 2 * 400 * 8000, `${sound.bytes} bytes`)
  t.ok(sound.steps > TABLE_NAMES.length + 5, `${sound.steps} steps`)
  await damage(join(node.dir, 'store'), Table.Pages, (_, at) => at % 10 === 5, flip)
  const environment = new Environment(join(node.dir, 'store'), 'read')
  const pages = environment.countOf(Table.Pages)
  await environment.close()
  t.ok((await walk(node.dir)).findings.length >= Math.floor(pages / 10))
})

t.test('a checkpoint between every two steps causes no finding', SLOW, async t => {
  const random = seeded()
  t.comment(`seed ${random.seed}`)
  const node = await startNode(t, { scrubInterval: 0 })
  await fill(node.client)
  await node.say('SAVE')
  const text = () => 'v'.repeat(random.below(3000) + 1)
  const changes = [
    () => `XADD stream * n ${text()}`,
    () => `XTRIM stream MAXLEN ${2000 + random.below(1000)}`,
    () => `XREADGROUP GROUP group c${random.below(9)} COUNT 50 STREAMS stream >`,
    () => `XGROUP DELCONSUMER stream group c${random.below(9)}`,
    () => `HSET hash field${random.below(3000)} ${text()}`,
    () => `ZREMRANGEBYRANK zset 0 ${random.below(30)}`,
    () => `ZADD zset ${random.below(97)} member${random.below(3000)}`,
    () => `LPOP list ${random.below(50)}`,
    () => `APPEND string ${text()}`,
    () => `COPY ${['set', 'zset', 'stream'][random.below(3)]} k${random.below(4)} REPLACE`,
    () => `UNLINK k${random.below(4)}`,
  ]
  const change = () => node.say(...Array.from({ length: 8 }, () => changes[random.below(changes.length)]()), 'SAVE')
  t.same((await walk(node.dir, change)).findings, [])
  let step = 0
  const flush = () => node.say(++step === 15 ? 'FLUSHALL ASYNC' : 'SWAPDB 0 3', 'SAVE')
  t.same((await walk(node.dir, flush)).findings, [])
})
