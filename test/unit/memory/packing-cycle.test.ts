import t from 'tap'
import { checkTool } from '../../../src/cli/admin/check.js'
import { runTool } from '../../server/cli/admin/tool-run.js'
import { startNode, until } from '../../server/replication/harness.js'
import type { Node } from '../../server/replication/harness.js'
import { seeded } from '../../support/seeded.js'
import { SLOW } from '../../support/slow.js'

const MIB = 1 << 20
const rng = seeded()
const noise = rng.bytes(MIB).toString('base64')
const text = (): string => noise.substr(rng.below(MIB), 900)

async function inBatches({ client }: Node, commands: readonly string[]): Promise<string[]> {
  const replies = []
  for (let at = 0; at < commands.length; at += 500) replies.push(await client.lines(commands.slice(at, at + 500)))
  return replies.flat()
}

t.test(
  'under scattered churn the blocks stay within twice the live records, and the file stops growing',
  SLOW,
  async t => {
    const KEYS = 20_000
    const node = await startNode(t)
    const model = Array.from({ length: KEYS }, text)
    await inBatches(
      node,
      model.map((value, i) => `SET k${i} ${value}`),
    )
    const figures = () => node.server.durability.figures()
    let fileBytes = 0
    for (let round = 0; round < 40; round++) {
      const changed = Array.from({ length: KEYS / 10 }, () => rng.below(KEYS))
      await inBatches(
        node,
        changed.map(i => `SET k${i} ${(model[i] = text())}`),
      )
      await node.say('SAVE')
      await until('the cleaner has caught up', () => {
        const { packedDeadBytes, packedLiveBytes, dirtyBytes } = figures()
        return packedDeadBytes <= 0.6 * (packedLiveBytes + dirtyBytes) + 4 * MIB
      })
      fileBytes = Math.max(fileBytes, figures().fileBytes)
    }
    let { packedLiveBytes, packedKeys } = figures()
    await until('the cleaner has stopped', async () => {
      await node.say('SAVE')
      ;({ packedLiveBytes, packedKeys } = figures())
      return packedKeys === KEYS
    })
    t.ok(fileBytes < 2 * packedLiveBytes + 16 * MIB, `${fileBytes} bytes of file for ${packedLiveBytes}`)
    await node.say('DEBUG RELOAD')
    const values = await inBatches(
      node,
      model.map((_, i) => `GET k${i}`),
    )
    t.ok(values.every((reply, i) => reply === `$900\r\n${model[i]}\r\n`))
    t.equal((await runTool(checkTool, node.dir)).status, 0)
  },
)

t.test('on a full disk, consumers of scattered inboxes do not make the store outgrow the reserve', SLOW, async t => {
  const node = await startNode(t, { maxDiskBytes: 16 * MIB })
  const figures = () => node.server.durability.figures()
  let inboxes = 0
  for (; figures().diskFull === 0; inboxes += 50) {
    const keys = Array.from({ length: 50 }, (_, i) => `i${inboxes + i}`)
    await node.say(
      ...keys.flatMap(key => [`XGROUP CREATE ${key} g 0 MKSTREAM`, `XADD ${key} 1-0 f ${text()}${text()}`]),
    )
  }
  const keys = Array.from({ length: inboxes - 100 }, (_, i) => `i${(i * 7919) % (inboxes - 100)}`)
  const length = Number(
    await node.say(
      `EVAL "local n = 0 for i = 0, ${keys.length - 1} do n = n + redis.call('XLEN', 'i' .. i) end return n" 0`,
    ),
  )
  const replies = await inBatches(
    node,
    keys.flatMap(key => [`XREADGROUP GROUP g c STREAMS ${key} >`, `XACK ${key} g 1-0`]),
  )
  t.equal(replies.filter(reply => reply === ':1\r\n').length, length)
  t.ok(length > 5000)
  t.ok(figures().fileBytes < 19 * MIB, `${figures().fileBytes} bytes`)
  await node.say('SAVE')
  t.equal((await runTool(checkTool, node.dir)).status, 0)
})

t.test('on a full disk, deleting some keys of every block makes room again', SLOW, async t => {
  const node = await startNode(t, { maxDiskBytes: 24 * MIB })
  let keys = 0
  for (let isFull = false; !isFull;) {
    const replies = await node.client.lines(Array.from({ length: 200 }, (_, i) => `SET k${keys + i} ${text()}`))
    keys += 200
    if (replies.some(reply => reply.startsWith('-'))) {
      await node.say('SAVE')
      isFull = (await node.say(`SET probe ${text()}`)).startsWith('-')
    }
  }
  const doomed = Array.from({ length: keys }, (_, i) => i).filter(i => i % 3 > 0)
  const deleted = await inBatches(
    node,
    doomed.map(i => `DEL k${i}`),
  )
  t.same(
    deleted.filter(reply => !reply.startsWith(':')),
    [],
  )
  const size = Number(await node.say('DBSIZE'))
  for (let i = 0; i < keys / 4; i++) {
    await until('there is room', async () => (await node.say(`SET new${i} ${text()}`)) === 'OK')
  }
  t.equal(await node.say('SAVE', 'DBSIZE'), `OK ${size + keys / 4}`)
  t.equal((await runTool(checkTool, node.dir)).status, 0)
})
