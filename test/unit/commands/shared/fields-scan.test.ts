import { hashCommands } from '../../../../src/commands/hash/hash-commands.js'
import { setCommands } from '../../../../src/commands/set/set-commands.js'
import { zsetCommands } from '../../../../src/commands/zset/zset-commands.js'
import t from '../../../support/both-forms.js'
import { FakeContext } from '../../../support/fake-context.js'

function bulks(reply: string): string[] {
  return [...reply.matchAll(/\$\d+\r\n(.*)\r\n/g)].map(match => match[1])
}

function passOf(ctx: FakeContext, command: string, ...options: string[]): { calls: number; given: string[] } {
  const given: string[] = []
  let cursor = '0'
  let calls = 0
  do {
    const [next, ...items] = bulks(ctx.ask(command, 'k', cursor, ...options))
    given.push(...items)
    cursor = next
    calls++
  } while (cursor !== '0')
  return { calls, given }
}

t.paged('SSCAN of a large set needs many calls, gives each member once, and takes COUNT and MATCH', async t => {
  const ctx = new FakeContext(setCommands)
  const members = Array.from({ length: 1000 }, (_, i) => `m${i}`)
  ctx.ask('SADD', 'k', ...members)
  const pass = passOf(ctx, 'SSCAN')
  t.same(pass.given.sort(), members.sort())
  t.ok(pass.calls >= 90)
  t.ok(passOf(ctx, 'SSCAN', 'COUNT', '300').calls <= 5)
  t.same(passOf(ctx, 'SSCAN', 'MATCH', 'm?').given.length, 10)
  t.equal(ctx.ask('SSCAN', 'k', '18446744073709551615'), '*2\r\n$1\r\n0\r\n*0\r\n')
})

t.test('HSCAN gives fields with their values; a small hash comes whole', async t => {
  const ctx = new FakeContext(hashCommands)
  ctx.ask('HSET', 'k', 'f', '1', 'g', '2')
  t.same(passOf(ctx, 'HSCAN', 'COUNT', '1'), { calls: 1, given: ['f', '1', 'g', '2'] })
  t.same(passOf(ctx, 'HSCAN', 'MATCH', 'g').given, ['g', '2'])
  for (let i = 0; i < 700; i++) ctx.ask('HSET', 'k', `f${i}`, `v${i}`)
  const { given } = passOf(ctx, 'HSCAN', 'COUNT', '50')
  t.equal(given.length, 702 * 2)
  for (let i = 0; i < given.length; i += 2) if (/^f\d/.test(given[i])) t.equal(given[i + 1], `v${given[i].slice(1)}`)
})

t.test(
  'HSCAN with NOVALUES gives fields alone, small and large, beside the other options; other scans refuse it',
  async t => {
    const ctx = new FakeContext([...hashCommands, ...setCommands, ...zsetCommands])
    ctx.ask('HSET', 'k', 'f', '1', 'g', '2')
    t.same(passOf(ctx, 'HSCAN', 'NOVALUES').given, ['f', 'g'])
    t.same(passOf(ctx, 'HSCAN', 'novalues', 'MATCH', 'g').given, ['g'])
    t.same(passOf(ctx, 'HSCAN', 'COUNT', '5', 'NOVALUES').given, ['f', 'g'])
    t.equal(ctx.ask('HSCAN', 'k', '0', 'NOVALUES', 'COUNT'), '-ERR syntax error\r\n')
    t.equal(ctx.ask('HSCAN', 'none', '0', 'NOVALUES'), '*2\r\n$1\r\n0\r\n*0\r\n')
    const fields = Array.from({ length: 700 }, (_, i) => `f${i}`)
    for (const field of fields) ctx.ask('HSET', 'k', field, 'v')
    t.same(passOf(ctx, 'HSCAN', 'COUNT', '50', 'NOVALUES').given.sort(), ['f', 'g', ...fields].sort())
    ctx.ask('SADD', 's', 'm')
    ctx.ask('ZADD', 'z', '1', 'm')
    t.equal(ctx.ask('SSCAN', 's', '0', 'NOVALUES'), '-ERR NOVALUES option can only be used in HSCAN\r\n')
    t.equal(ctx.ask('ZSCAN', 'z', '0', 'NOVALUES'), '-ERR NOVALUES option can only be used in HSCAN\r\n')
  },
)

t.paged('cursors fit a double: clients keep them as numbers', async t => {
  const ctx = new FakeContext(setCommands)
  ctx.ask('SADD', 'k', ...Array.from({ length: 1000 }, (_, i) => `m${i}`))
  let cursor = '0'
  do {
    cursor = bulks(ctx.ask('SSCAN', 'k', cursor, 'COUNT', '100'))[0]
    t.ok(Number.isSafeInteger(Number(cursor)))
  } while (cursor !== '0')
})

const names = (count: number, prefix = 'm'): string[] => Array.from({ length: count }, (_, i) => `${prefix}${i}`)
const LONG = 'x'.repeat(64)
const ADDERS = {
  SSCAN: (members: string[]) => ['SADD', 'k', ...members],
  HSCAN: (members: string[]) => ['HSET', 'k', ...members.flatMap(member => [member, '1'])],
  ZSCAN: (members: string[]) => ['ZADD', 'k', ...members.flatMap(member => ['1', member])],
}
const allTypes = (): FakeContext => new FakeContext([...hashCommands, ...setCommands, ...zsetCommands])

t.test('COUNT divides a packed collection exactly when Redis would have a hash table', async t => {
  for (const [command, members, calls] of [
    ['SSCAN', names(128), 1],
    ['SSCAN', names(129), 3],
    ['SSCAN', names(200, ''), 1],
    ['SSCAN', names(72, LONG), 2],
    ['HSCAN', names(200), 1],
    ['HSCAN', names(72, LONG), 2],
    ['ZSCAN', names(128), 1],
    ['ZSCAN', names(129), 3],
  ] as const) {
    const ctx = allTypes()
    ctx.ask(...ADDERS[command](members))
    const pass = passOf(ctx, command, 'COUNT', '50')
    const given = pass.given.filter((_, i) => command === 'SSCAN' || i % 2 === 0)
    t.same([pass.calls, given.sort()], [calls, members.sort()], `${command} of ${members.length}`)
  }
})

t.test('a pass misses nothing when items go, or when the collection outgrows its packed form', async t => {
  for (const command of ['SSCAN', 'HSCAN', 'ZSCAN'] as const) {
    for (const change of ['remove', 'grow']) {
      const ctx = allTypes()
      const members = names(72, LONG)
      ctx.ask(...ADDERS[command](members))
      let [cursor, ...given] = bulks(ctx.ask(command, 'k', '0', 'COUNT', '10'))
      t.not(cursor, '0')
      if (change === 'grow') ctx.ask(...ADDERS[command](names(600)))
      else ctx.ask({ SSCAN: 'SREM', HSCAN: 'HDEL', ZSCAN: 'ZREM' }[command], 'k', ...given)
      while (cursor !== '0') {
        const [next, ...items] = bulks(ctx.ask(command, 'k', cursor, 'COUNT', '10'))
        cursor = next
        given = given.concat(items)
      }
      t.same(
        members.filter(member => !given.includes(member)),
        [],
        `${command}, ${change}`,
      )
    }
  }
})

t.paged('a scan whose COUNT takes more than the free memory is refused', async t => {
  const ctx = new FakeContext([...hashCommands, ...setCommands, ...zsetCommands])
  for (let i = 0; i < 100; i++) {
    const name = String(i).padEnd(50_000, 'x')
    ctx.ask('HSET', 'h', name, '1')
    ctx.ask('SADD', 's', name)
    ctx.ask('ZADD', 'z', '1', name)
  }
  t.capture(process, 'constrainedMemory', () => 1)
  for (const [command, key] of Object.entries({ HSCAN: 'h', SSCAN: 's', ZSCAN: 'z' })) {
    t.equal(ctx.ask(command, key, '0', 'COUNT', '1000').slice(0, 4), '-OOM', command)
    t.equal(ctx.ask(command, key, '0', 'COUNT', '1').slice(0, 2), '*2', command)
  }
})
