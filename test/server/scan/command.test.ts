// The arguments, the conditions and the replies of XSCAN, and who may send it where.

import t from 'tap'
import type { Test } from 'tap'
import { caughtUp, startNode } from '../replication/harness.js'
import { addAll, entriesOf, scanAll, scanOnce, utf8 } from './scan-model.js'
import type { Entry } from './scan-model.js'

const ORDERS: Entry[] = [
  ['1-0', ['order', '17', 'state', 'new']],
  ['2-0', ['order', '170', 'state', 'new']],
  ['2-1', ['order', '18', 'order', '17', 'state', 'paid']],
  ['3-0', ['note', 'a\0\xff\r\nb', '', '']],
]

async function withOrders(t: Test, packedMaxBytes?: number): ReturnType<typeof startNode> {
  const node = await startNode(t, { appendfsync: 'no', ...(packedMaxBytes !== undefined && { packedMaxBytes }) })
  await addAll(node.client, 's', ORDERS)
  return node
}

for (const [form, packedMaxBytes] of [
  ['packed', undefined],
  ['paged', 0],
] as const) {
  t.test(`bounds, conditions and options on a ${form} stream`, async t => {
    const { client } = await withOrders(t, packedMaxBytes)
    const idsOf = async (line: string): Promise<string> =>
      entriesOf(await scanAll(client, `s ${line} IDSONLY`.split(' '))).join(' ')
    for (const [line, ids] of Object.entries({
      '- +': '1-0 2-0 2-1 3-0',
      '2 2': '2-0 2-1',
      '(2-0 (3-0': '2-1',
      '3 1': '',
      '+ - REV COUNT 1': '3-0 2-1 2-0 1-0',
      '2 (1-0 rev': '2-1 2-0',
      '- + REV': '',
      '- + WHERE order 17': '1-0 2-1',
      '- + WHERE order 17 WHERE order 18': '2-1',
      '- + where state new contains 70': '2-0',
      '- + WHERE state 17': '',
      '- + WHERE  ': '3-0',
      '- + CONTAINS order': '',
      '- + CONTAINS 2-1': '',
      '- + CONTAINS \0\xff\r\n': '3-0',
      '- + CONTAINS 17\r\n': '',
      '- + CONTAINS ': '1-0 2-0 2-1 3-0',
      '- + WHEREJSON order  17': '1-0 2-1',
    })) {
      t.equal(await idsOf(line), ids, JSON.stringify(line))
    }
    t.same(await scanOnce(client, 's', '-', '+', 'COUNT', 2), ['2-1', ORDERS.slice(0, 2)])
    t.same(await scanOnce(client, 's', '+', '-', 'REV', 'COUNT', 2), ['2-0', [ORDERS[3], ORDERS[2]]])
    t.same(await scanOnce(client, 's', '-', '+', 'COUNT', 4), [null, ORDERS])
    const last = '18446744073709551615-18446744073709551615'
    await addAll(client, 's', [[last, ['f', 'v']]])
    t.same(await scanOnce(client, 's', 4, '+', 'COUNT', 1, 'IDSONLY'), [null, [last]])
  })
}

t.test('a reply has 100 entries by default, and the null of its protocol', async t => {
  const { client } = await startNode(t, { appendfsync: 'no' })
  await client.lines(Array.from({ length: 101 }, (_, i) => `XADD s ${i + 1} f v`))
  const [next, { length }] = await scanOnce(client, 's', '-', '+')
  t.same([next, length], ['101-0', 100])
  const lines = ['XSCAN missing - +', 'XSCAN s 101 +', 'XRANGE s 101 +']
  for (const [protocol, none] of [
    [2, '$-1\r\n'],
    [3, '_\r\n'],
  ]) {
    const [, missing, found, range] = await client.lines([`HELLO ${protocol}`, ...lines])
    t.same([missing, found], [`*2\r\n${none}*0\r\n`, `*2\r\n${none}${range}`])
  }
})

t.test('WHEREJSON', async t => {
  const { client } = await startNode(t, { appendfsync: 'no' })
  const deep = (inner: string): string => `{"d":${'[{"a":'.repeat(100_000)}1${inner}${'}]'.repeat(100_000)},"a":1}`
  const cases: [json: string, pointer: string, value: string, isMatch: boolean][] = [
    [' { "a" :\t[ 0 ,\r\n{ "b" : "x" } ] } ', '/a/1/b', 'x', true],
    [String.raw`{"\u0061":"\u00e9\/\"\\\n"}`, '/a', 'é/"\\\n', true],
    [String.raw`["\ud83d\uDE00"]`, '/0', '😀', true],
    [String.raw`["\ud83d", "x"]`, '/1', 'x', true],
    [String.raw`["\ud83d"]`, '/0', '\ufffd', false],
    [String.raw`["\n"]`, '/0', String.raw`\n`, false],
    ['{"a/b":{"~1":{"":true}}}', '/a~1b/~01/', 'true', true],
    ['{"0":null}', '/0', 'null', true],
    ['[1,2]', '/01', '2', false],
    ['[1,2]', '/-', '2', false],
    ['[[1],2]', '/0/1', '2', false],
    ['[17.0]', '/0', '17', false],
    ['[12345678901234567891]', '/0', '12345678901234567891', true],
    ['{"a":{}}', '/a', '{}', false],
    ['{"a":1,"a":2}', '/a', '2', true],
    ['{"a":{"b":1},"a":{}}', '/a/b', '1', false],
    ['{"b":{"a":1}}', '/a', '1', false],
    ...['{"a":1', '{"a":1}x', '{"a":1,}', '{"a":1]', '{"a":1,"b":01}', '{"a":1,"b":"\t"}', '{"a":1,"b":"\\u+123"}'].map(
      (json): (typeof cases)[number] => [json, '/a', '1', false],
    ),
    [deep(''), '/a', '1', true],
    [deep(']'), '/a', '1', false],
    [`${'['.repeat(1024)}1${']'.repeat(1024)}`, '/0'.repeat(1024), '1', true],
  ]
  for (const [i, [json, pointer, value, isMatch]] of cases.entries()) {
    await client.text('XADD', `s${i}`, 1, 'j', utf8(json))
    const found = await scanOnce(client, `s${i}`, '-', '+', 'WHEREJSON', 'j', pointer, utf8(value), 'IDSONLY')
    t.same(found, [null, isMatch ? ['1-0'] : []], json.slice(0, 40))
  }
})

t.test('CONTAINS finds a text at every place, also among many that are nearly it', async t => {
  const { client } = await startNode(t, { appendfsync: 'no' })
  const entries = Array.from({ length: 100 }, (_, i): Entry => [`${i + 1}-0`, ['f', `${'a'.repeat(i)}baaa`]])
  await addAll(client, 's', entries)
  for (const text of ['b', 'abaaa', 'abaaaa', `${'a'.repeat(40)}ba`]) {
    const wanted = entries.filter(([, [, value]]) => value.includes(text))
    t.same(await scanOnce(client, 's', '-', '+', 'CONTAINS', text), [null, wanted], text)
  }
})

t.test('bad arguments', async t => {
  const { client } = await withOrders(t)
  await client.text('SET', 'string', 'v')
  const cases: [line: string, error: string][] = [
    ['s -', "ERR wrong number of arguments for 'xscan' command"],
    ['string - +', 'WRONGTYPE'],
    ['s x +', 'ERR Invalid stream ID'],
    ['s - (0-0', 'ERR invalid end ID'],
    ['s - + COUNT 0', 'ERR COUNT must be > 0'],
    ['s - + COUNT -1', 'ERR COUNT must be > 0'],
    ['s - + COUNT x', 'ERR value is not an integer'],
    ...['COUNT', 'WHERE f', 'WHEREJSON f /a', 'CONTAINS', 'MATCH x'].map((rest): [string, string] => [
      `s - + ${rest}`,
      'ERR syntax error',
    ]),
    ...['a', '/a~', '/~2'].map((pointer): [string, string] => [
      `missing - + WHEREJSON f ${pointer} v`,
      'ERR a JSON pointer must be empty or begin with',
    ]),
    [`s - + WHEREJSON f ${'/'.repeat(1025)} v`, 'ERR a JSON pointer may have up to 1024 parts'],
    [`s - +${' CONTAINS 7'.repeat(65)}`, 'ERR XSCAN takes up to 64 conditions'],
    [`s - + WHERE f ${'v'.repeat(1 << 20)}`, 'ERR the conditions of XSCAN may have up to 1048576 bytes'],
  ]
  for (const [line, error] of cases) t.match(await client.text('XSCAN', ...line.split(' ')), `-${error}`, error)
  t.equal((await scanOnce(client, ...`s - +${' CONTAINS 7'.repeat(64)}`.split(' ')))[1].length, 3)
})

t.test('it runs in transactions, in read-only scripts, on a replica, and for users who may read the key', async t => {
  const [primary, replica] = [await withOrders(t), await startNode(t)]
  await replica.follow(primary)
  await primary.say('XADD s 4 order 17')
  await caughtUp(primary.client, replica.client)
  const scan = 'XSCAN s 2 + WHERE order 17 IDSONLY'
  const wanted = '*2\r\n$-1\r\n*2\r\n$3\r\n2-1\r\n$3\r\n4-0\r\n'
  for (const { client } of [primary, replica]) {
    const script = `EVAL_RO "return redis.call(unpack(ARGV))" 0 ${scan}`
    const [direct, scripted, , , atomic] = await client.lines([scan, script, 'MULTI', scan, 'EXEC'])
    t.same([direct, scripted, atomic], [wanted, wanted, `*1\r\n${wanted}`])
  }
  for (const [rules, reply] of [
    ['%R~s +@read', wanted],
    ['~s +@stream', wanted],
    ['%W~s +@all', '-NOPERM'],
    ['~other +@all', '-NOPERM'],
    ['~s +xrange', '-NOPERM'],
  ]) {
    await primary.say(`ACL SETUSER u reset on nopass ${rules}`)
    t.match((await (await primary.connect()).lines(['AUTH u x', scan]))[1], reply, rules)
  }
})
