// A client that waits gets nothing after its user has lost access. Redis 8.8 is held to the same expectations.

import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import type { Test } from 'tap'
import { needsRedis8, startReference } from '../differential/reference.js'
import { RespClient } from '../../support/resp-client.js'
import { startServer } from '../../support/start-server.js'
import { tempDir } from '../../support/temp-dir.js'

const NO_KEY = '-NOPERM No permissions to access a key\r\n'
const FULL_ACCESS = 'ACL SETUSER u reset on >pw ~* +@all'

/** The command that waits, the one that wakes it, and one that answers 1 if nothing was taken. */
type Wait = readonly [wait: string, wake: string, untouched: string]

const list = (wait: string): Wait => [wait, 'RPUSH k v', 'LLEN k']
const zset = (wait: string): Wait => [wait, 'ZADD k 1 v', 'ZCARD k']
const NO_PENDING = `EVAL "return 1 - redis.call('XPENDING', 's', 'g')[1]" 0`
const WAITS: readonly Wait[] = [
  ...['BLPOP k 0', 'BRPOP other k 0', 'BLMPOP 0 1 k LEFT', 'BLMOVE k to LEFT LEFT 0', 'BRPOPLPUSH k to 0'].map(list),
  ...['BZPOPMIN k 0', 'BZPOPMAX k 0', 'BZMPOP 0 1 k MIN'].map(zset),
  ['XREAD BLOCK 0 STREAMS s $', 'XADD s * f v', 'XLEN s'],
  ['XREADGROUP GROUP g c BLOCK 0 STREAMS s >', 'XADD s * f v', NO_PENDING],
]

async function fixture(t: Test, start: (args: string[]) => Promise<{ port: number; stop(): Promise<unknown> }>) {
  const aclFile = join(tempDir(t), 'users.acl')
  writeFileSync(aclFile, '')
  const server = await start(['--aclfile', aclFile])
  t.teardown(() => server.stop())
  const admin = await RespClient.connect(server.port)
  /** Returns the last reply. */
  const run = async (...lines: string[]): Promise<string> => (await admin.lines(lines)).at(-1)!
  const blockedCount = async (): Promise<number> => Number(/blocked_clients:(\d+)/.exec(await run('INFO clients'))![1])
  const reset = () => run('FLUSHALL', 'XGROUP CREATE s g 0 MKSTREAM', 'ACL LOG RESET', FULL_ACCESS)
  const block = async (line: string, user = 'u'): Promise<{ reply: Promise<string> }> => {
    const before = await blockedCount()
    const client = await RespClient.connect(server.port)
    await client.text('AUTH', user, 'pw')
    const reply = client.text(...line.split(' ')).catch(() => 'closed')
    while ((await blockedCount()) === before);
    return { reply: reply.finally(() => client.close()) }
  }
  return { aclFile, run, reset, block, blockedCount }
}

type Fixture = Awaited<ReturnType<typeof fixture>>

async function checkWait(t: Test, { run, reset, block }: Fixture, [wait, wake, untouched]: Wait): Promise<void> {
  const name = wait.split(' ')[0].toLowerCase()
  for (const [change, expected] of [
    ['ACL SETUSER u resetkeys ~mine:*', NO_KEY],
    [`ACL SETUSER u -${name}`, `-NOPERM User u has no permissions to run the '${name}' command\r\n`],
    [`ACL SETUSER u resetkeys (~* +@all -${name})`, NO_KEY],
    ['ACL DELUSER u', 'closed'],
  ]) {
    await reset()
    const { reply } = await block(wait)
    await run(change)
    await run(wake)
    t.same([await reply, await run(untouched)], [expected, ':1\r\n'], `${wait}; ${change}`)
  }
}

async function checkCommonRules(t: Test, f: Fixture): Promise<void> {
  const { run, reset, block, blockedCount } = f
  for (const wait of WAITS) await checkWait(t, f, wait)

  await reset()
  const [denied, next] = [await block('BLPOP other k 0'), await block('BLPOP k 0', 'default')]
  await run('CONFIG RESETSTAT', 'MULTI', 'RPUSH k v', 'ACL SETUSER u resetkeys ~k', 'EXEC')
  t.equal(await denied.reply, NO_KEY, 'every key counts, and so do the rules at the end of a transaction')
  t.match(await next.reply, '\r\nv\r\n', 'the next in line is served')
  t.match(await run('ACL LOG'), /reason\r\n\$3\r\nkey.*toplevel.*object\r\n\$5\r\nother/s)
  t.match(await run('INFO commandstats'), /cmdstat_blpop:.*rejected_calls=1,failed_calls=0/)

  await reset()
  const regained = await block('BLPOP k 0')
  await run('ACL SETUSER u resetkeys', 'SET k text', 'DEL k')
  t.equal(await blockedCount(), 1, 'a key of another type wakes nobody')
  await run('ACL SETUSER u off (~k +blpop)', 'RPUSH k v')
  t.match(await regained.reply, '\r\nv\r\n', 'a selector gives access back, and "off" only stops logins')

  await reset()
  const reader = await block('XREADGROUP GROUP g c BLOCK 0 STREAMS s >')
  await run('ACL SETUSER u resetkeys', 'DEL s')
  t.equal(await reader.reply, NO_KEY, 'it does not learn of the deletion')

  await reset()
  await run('CLIENT PAUSE 3600000 WRITE')
  const paused = await block('XADD s * f v')
  await run('ACL SETUSER u resetkeys', 'CLIENT UNPAUSE')
  t.same([await paused.reply, await run('XLEN s')], [NO_KEY, ':0\r\n'], 'a paused command')

  await reset()
  const kept = await block('BLPOP k 0')
  t.match(await run('ACL DELUSER u default'), /^-ERR/)
  t.match(await run('ACL USERS'), '\r\nu\r\n', 'a refused DELUSER leaves no client with a deleted user')
  const ofDefault = await block('BLPOP k 0', 'default')
  writeFileSync(f.aclFile, 'user default on nopass ~* &* +@all -blpop\n')
  await run('ACL LOAD')
  await run('RPUSH k v')
  t.equal(await kept.reply, 'closed')
  t.match(await ofDefault.reply, /^-NOPERM /)
  t.equal(await run('LLEN k'), ':1\r\n')
}

t.test('a waiting client of Millrace', async t => {
  const f = await fixture(t, args => startServer({ args }))
  const { run, reset, block } = f
  await run('XPREFIXSET s GROUP g')
  await checkWait(t, f, ['XREADPREFIX s g c BLOCK 0', 'XADD s * f v', NO_PENDING])

  await reset()
  const [denied, next] = [await block('XREADPREFIX s g c BLOCK 0'), await block('XREADPREFIX s g d BLOCK 0', 'default')]
  await run('ACL SETUSER u resetkeys ~s:mine:*', 'XADD s:theirs * secret 1')
  t.equal(await denied.reply, NO_KEY, 'part of the prefix is not enough')
  t.match(await next.reply, 'secret')
  await run('XPREFIXDEL s')

  await reset()
  await run('XCFGSET s GROUP g BACKOFF 20 20', 'XADD s 1-0 f v', 'XREADGROUP GROUP g c STREAMS s >')
  const retrying = await block('XREADGROUP GROUP g c BLOCK 0 STREAMS s >')
  await run('ACL SETUSER u resetkeys', 'XNACK s g FAIL IDS 1 1-0')
  t.equal(await retrying.reply, NO_KEY, 'nor does it get a retry')

  await checkCommonRules(t, f)
})

t.test('a waiting client of Redis', needsRedis8, async t => checkCommonRules(t, await fixture(t, startReference)))
