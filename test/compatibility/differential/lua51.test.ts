// Where LuaJIT differs from Lua 5.1, scripts get the results of Redis: `arg`, tables with holes, library functions.

import t from 'tap'
import type { Test } from 'tap'
import { formatDouble } from '../../../src/base/numbers.js'
import { RespClient } from '../../support/resp-client.js'
import { seeded } from '../../support/seeded.js'
import type { Seeded } from '../../support/seeded.js'
import { startServer } from '../../support/start-server.js'
import { needsRedis8, startReference } from './reference.js'

const [reference, server] = await Promise.all([startReference(), startServer()])
const [redis, ours] = await Promise.all([reference, server].map(({ port }) => RespClient.connect(port)))
t.teardown(async () => {
  for (const client of [redis, ours]) client.close()
  await Promise.all([reference.stop(), server.stop()])
})

async function compare(test: Test, scripts: readonly string[]): Promise<void> {
  const run = (client: RespClient) => Promise.all(scripts.map(script => client.text('EVAL', script, 0)))
  const [wanted, found] = await Promise.all([run(redis), run(ours)])
  for (const [i, script] of scripts.entries()) test.equal(found[i], wanted[i], script)
}

t.test('the implicit arg table', t =>
  compare(t, [
    'local function f(a, ...) return {arg.n, #arg, arg[3]} end return {f(), f(1, 2, nil, 4), f(1, nil)}',
    'local arg = 1 local function f(...) return {type(arg), ...} end return f(2)',
    'local arg = 1 local function f() return arg end return f(2)',
    'local function f(...) return function() return arg[1] end end return f(7)()',
    'local function f(...) local g = function(...) return ... end return g(arg.n) end return f(7, 8)',
    'local o = {} function o:m(... --[[ ) ]]) (type)("...") return arg end return o:m(1, 2)',
    'local select, string local function f(...)\nlocal x = {arg.n,\ntype(1)}\nerror(x[1]) end f()',
    'return loadstring("return function(...) return arg.n end")()(1, 2)',
    'return arg',
  ]),
)

const ITEMS = [
  '1',
  'nil',
  'nil',
  'x',
  'none',
  '"}"',
  '[=[,]=]',
  '-.5',
  'not x',
  '(nil)',
  'x <= 1',
  'nil or 2',
  'x and false or 2',
  '{1,id(2)}',
  '...',
  'id()',
  'id(nil, 1)',
  'id{...}',
  'id"s"',
  'id\n{id(1)}',
  'x and (none)',
  'k = 1',
  '["j"] = id(1)',
  'function() local a, b = 1, 2; if a then return a, b end end',
]

function constructorScript(rng: Seeded): string {
  const items = Array.from({ length: rng.between(1, rng.pick([4, 9, 40])) }, () => rng.pick(ITEMS))
  return scriptAround(items.join(rng.pick([',', ' ; ', ', -- {\n'])) + rng.pick(['', '', ',']))
}

function scriptAround(body: string): string {
  return `local x, none = 1 local function id(...) return ... end
    local function f(...) return {${body}} end
    local t, types = f(1, nil, nil, 4), {}
    for i = 1, #t do types[i] = type(t[i]) end
    local count = select('#', unpack(t))
    if t[2] then t[2] = nil end
    return {count, #t, table.concat(types), type(t.k), type(t.j)}`
}

t.test('only the last item of a constructor gives several values', t =>
  compare(
    t,
    ['k = 1, id(1, 2, 3), id()', 'k = 1, ..., id(5)', `${'x, '.repeat(16)}id(1, 2), id()`, 'k = 1, id{...}, ...'].map(
      scriptAround,
    ),
  ),
)

t.test('items that LuaJIT folds to constants', t =>
  compare(t, ['nil or 2, none, nil or 2', 'x and nil or 2, none, x and false or 2'].map(scriptAround)),
)

t.test('lengths of constructed tables with holes', t => {
  const rng = seeded()
  t.comment(`SEED=${rng.seed}`)
  return compare(
    t,
    Array.from({ length: Number(process.env.SCRIPT_COUNT ?? 500) }, () => constructorScript(rng)),
  )
})

t.test('library functions', t =>
  compare(t, [
    "return {tostring(math.log(8, 2)), ('a'):rep(3, ','), math.max(1, 0/0), math.min(1, 0/0), math.max('3', 2)}",
    "local s = 'abc' return {s:sub(1, 2^32), s:sub(-2^40), s:sub(2, 2^53), s:sub(0), s:sub(-2, -1), s:sub(9)}",
    ...["'0b11'", "'1\\0'", "' 0x1f '", "'1e3'", "''", "'007'", "'-ff', 16", '11, 2', '{}', '', '1, 99'].map(
      args => `return tostring(tonumber(${args}))`,
    ),
  ]),
)

t.test('os.clock, and JSON arrays that stay arrays', needsRedis8, t =>
  compare(t, [
    'local start = os.clock() while os.clock() == start do end return {os.clock() > start, (next(os)), os.exit}',
    'os.clock = 1',
    `local json, text = cjson.new(), '[[],{},{"a":[]},[1]]' local before = json.encode(json.decode(text))
     return {before, json.decode_array_with_array_mt(true), json.encode(json.decode(text))}`,
    'return cjson.encode(setmetatable({1, nil, 3, a = 1}, {__is_cjson_array = true}))',
    "return {{double = 0.1}, {double = 0/0}, {double = tonumber('-0')}, redis.call('ECHO', tonumber('-0'))}",
  ]),
)

t.test('numbers are passed to commands as scores are printed', async t => {
  const numbers = ['1', '-1.1', '1.2345678', '9.876543210987654'].flatMap(digits =>
    Array.from({ length: 40 }, (_, i) => Number(`${digits}e${i - 12}`)),
  )
  const script = "for i, n in ipairs(ARGV) do ARGV[i] = redis.call('ECHO', n + 0) end return table.concat(ARGV, ' ')"
  t.same((await ours.text('EVAL', script, 0, ...numbers)).split('\r\n')[1].split(' '), numbers.map(formatDouble))
})
