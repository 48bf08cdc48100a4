// A crash and damage together. QUARANTINE_ROUNDS random journals (4).

import { mkdirSync, readFileSync, rmdirSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import type { Test } from 'tap'
import { checkTool } from '../../../src/cli/admin/check.js'
import { Table } from '../../../src/storage/row.js'
import { damage, flip } from '../../server/cli/admin/damage.js'
import { runTool } from '../../server/cli/admin/tool-run.js'
import { startInProcess } from '../../support/in-process.js'
import { seeded, sized } from '../../support/seeded.js'
import { SLOW } from '../../support/slow.js'
import { tempDir } from '../../support/temp-dir.js'

t.setTimeout(600_000)
const ROUNDS = Number(process.env.QUARANTINE_ROUNDS ?? sized(2, 4))
const REFUSED = /^-CORRUPT The key is quarantined/
const FILE = 'set-aside-1.resp'

/** Starts a server, and ends it without a checkpoint. */
async function served(t: Test, folder: string, commands: readonly string[], before = Buffer.alloc(0)) {
  const { server, connect, stopped, lines } = await startInProcess(t, folder, {
    checkpointReplayRecords: 0,
    packedMaxBytes: 0,
  })
  const client = await connect()
  client.send(Buffer.concat([before, Buffer.from('PING\r\n')]))
  while (String(await client.reply()) !== '+PONG\r\n');
  const replies = await client.lines(commands)
  t.same(stopped, [])
  await server.close({ save: false })
  return { replies, log: lines.join('') }
}

/** The only page of the stream 'bad' is damaged, and the journal has these commands. */
async function crashed(t: Test, commands: readonly string[]): Promise<string> {
  const folder = tempDir(t)
  await served(t, folder, ['XADD bad 1 f v', 'XADD good 1 f v', 'SAVE', ...commands])
  await damage(join(folder, 'store'), Table.Pages, (_, place) => place === 0, flip)
  return folder
}

for (const count of [3, 3000]) {
  t.test(
    `${count} appends behind a damaged page: the rest is served, and a repair can have them all back`,
    SLOW,
    async t => {
      const adds = Array.from({ length: count }, (_, i) => [`XADD bad ${i + 2} f v`, `XADD good ${i + 2} f v`])
      const folder = await crashed(t, adds.flat())
      // By a replay, by the same replay again, and by the checkpoint.
      for (const [round, last] of ['PING', 'SAVE', 'PING'].entries()) {
        const commands = ['XLEN bad', 'XADD bad * f v', 'XADD good * f v', 'XLEN good', 'INFO storage', last]
        const { replies, log } = await served(t, folder, commands)
        t.match(replies, [
          /^-CORRUPT.*\(key 'bad'\)/,
          REFUSED,
          /^\$/,
          `:${count + 2 + round}\r\n`,
          /quarantined_keys:1/,
        ])
        if (round < 2) t.match(log, /key 'bad' of database 0 is quarantined.*set-aside-1.*\(xadd\).*of table pages/)
      }
      const target = join(tempDir(t), 'saved')
      t.match((await runTool(checkTool, folder, '--repair', target)).out, /"bad".*is quarantined/)
      const { replies } = await served(t, target, ['XLEN bad'], readFileSync(join(target, FILE)))
      t.same(replies, [`:${count}\r\n`])
    },
  )
}

t.test('what follows from such a key is refused as well, by every way, until it is removed', SLOW, async t => {
  const folder = await crashed(t, ['EXPIRE bad 9999', 'XADD bad 2 f v', 'COPY bad twin', 'MOVE twin 1'])
  const asked = ['EXISTS bad', 'MSET a 1 twin 2', 'COPY good twin DB 1', `EVAL "return redis.call('TTL', 'bad')" 0`]
  const { replies } = await served(t, folder, [...asked, 'MULTI', 'TYPE bad', 'GET a', 'EXEC', 'INFO keyspace'])
  for (const i of asked.keys()) t.match(replies[i], REFUSED)
  t.match(replies.slice(-2), [/^\*2\r\n-CORRUPT.*\r\n\$-1\r\n$/, /db0:keys=3,expires=0/])
  await served(t, folder, ['SAVE'])
  const repair = await runTool(checkTool, folder, '--repair', join(tempDir(t), 'saved'))
  t.match(repair.out, 'key "twin": nothing could be saved')
  await served(t, folder, ['DEL bad twin', 'SET bad new', 'SELECT 1', 'FLUSHDB'])
  const after = await served(t, folder, ['GET bad', 'INFO storage', 'SAVE'])
  t.match(after.replies, ['$3\r\nnew\r\n', /quarantined_keys:0/])
  const check = await runTool(checkTool, folder)
  t.notMatch(check.out, /^(damaged|unused)/m)
})

t.test('while nothing can be set aside the start is refused, and the journal stays', SLOW, async t => {
  const folder = await crashed(t, ['XADD bad 2 f precious'])
  mkdirSync(join(folder, FILE))
  await t.rejects(startInProcess(t, folder), { code: 'EISDIR' })
  rmdirSync(join(folder, FILE))
  await served(t, folder, [])
  t.match(readFileSync(join(folder, FILE), 'latin1'), 'precious')
})

t.test('whatever the journal holds, a key is as it was before the crash or it is refused', SLOW, async t => {
  const random = seeded()
  t.comment(`SEED=${random.seed}`)
  const KEYS = ['x', 'l', 's'].flatMap(kind => Array.from({ length: 8 }, (_, i) => `${kind}${i}`))
  const key = (kind = 'xls'[random.below(3)]) => `${kind}${random.below(8)}`
  let n = 0
  const adds = [() => `XADD ${key('x')} ${++n} f v`, () => `RPUSH ${key('l')} ${++n}`, () => `SADD ${key('s')} ${++n}`]
  const others = [
    () => `LMOVE ${key('l')} ${key('l')} LEFT RIGHT`,
    () => `LPOP ${key('l')} 9999`,
    () => `SUNIONSTORE ${key('s')} ${key('s')} ${key('s')}`,
    () => `XTRIM ${key('x')} MAXLEN 5`,
    () => `RENAME ${key()} ${key()}`,
    () => `COPY ${key()} ${key()} DB ${random.below(2)}`,
    () => `MOVE ${key()} 1`,
    () => `MSETNX ${key()} a ${key()} b`,
    () => `SET ${key()} v`,
    () => `DEL ${key()} ${key()}`,
    () => 'SWAPDB 0 1',
  ]
  const one = (from: typeof adds) => from[random.below(from.length)]()
  const mixed = (count: number) => Array.from({ length: count }, () => one(random.below(count) < 30 ? others : adds))
  const look = [0, 1].flatMap(db => [`SELECT ${db}`, ...KEYS.map(name => `DUMP ${name}`)])
  let refused = 0
  for (let round = 0; round < ROUNDS; round++) {
    const folder = tempDir(t)
    const lookAfter = async (commands: string[]) =>
      (await served(t, folder, [...commands, ...look])).replies.slice(commands.length)
    const filling = Array.from({ length: 400 }, () => one(adds))
    const before = await lookAfter([...filling, 'SAVE', ...mixed(round % 2 === 0 ? 200 : 3000)])
    const table = random.below(2) === 0 ? Table.Metadata : Table.Pages
    await damage(join(folder, 'store'), table, (_, place) => place % 6 === 0, flip)
    const after = await lookAfter([])
    const isDamaged = (reply: string) => reply.startsWith('-CORRUPT')
    t.same(
      after.map((reply, i) => (isDamaged(reply) ? before[i] : reply)),
      before,
    )
    t.ok(
      after.some(reply => /^\$\d/.test(reply)),
      'others are served',
    )
    refused += after.filter(reply => REFUSED.test(reply)).length
    const seen = async (commands: string[]) => (await lookAfter(commands)).map(reply => isDamaged(reply) || reply)
    const changed = await seen(mixed(100))
    t.same(await seen(['SAVE']), changed, 'what was acknowledged since is replayed alike')
    t.same(await seen([]), changed, 'and kept by a checkpoint')
    t.equal((await runTool(checkTool, folder, '--repair', join(tempDir(t), 'saved'))).status, 0)
  }
  t.ok(refused > 0)
})
