// The interpreter without a server: what crosses its edge, and what happens when memory is short.

import t from 'tap'
import { LuaState, Service } from '../../../src/native/lua.js'
import { InternTable } from '../../../src/resp/intern-table.js'
import { Request, requestOf } from '../../../src/resp/request.js'
import { parseOne } from '../../../src/resp/request-parser.js'
import { SLOW } from '../../support/slow.js'

const MIB = 1024 * 1024

function stateOf(serve: (command: string) => string, bytesMax = 64 * MIB): LuaState {
  const state: LuaState | undefined = LuaState.open((service, used) => {
    if (service !== Service.Command) return 0
    const reply = Buffer.from(serve(state!.wire.toString('latin1', 0, used)), 'latin1')
    if (reply.length > state!.reply.length) return reply
    return reply.copy(state!.reply)
  }, bytesMax)
  if (state === undefined) throw new Error('the addon is not built')
  return state
}

function run(state: LuaState, source: string, args: readonly string[] = [], keys = 0): string {
  const reference = state.compile(Buffer.from(source, 'latin1'), 'script')
  if (typeof reference === 'string') return reference
  const request = requestOf(['EVAL', source, keys, ...args])
  const result = state.run(reference, 'script', request.buffer, request.from, request.to, 3, keys, 2)
  state.drop(reference)
  return typeof result === 'number' ? state.wire.toString('latin1', 0, result) : `${result.text} at ${result.place}`
}

t.test('arguments and results cross as RESP', async t => {
  const state = stateOf(() => '+PONG\r\n')
  t.equal(
    run(state, 'return {KEYS[1], ARGV[1], #KEYS, #ARGV}', ['k', 'a', 'b'], 1),
    '*4\r\n$1\r\nk\r\n$1\r\na\r\n:1\r\n:2\r\n',
  )
  t.equal(run(state, "return redis.call('PING')"), '+PONG\r\n')
  t.equal(run(state, 'return 1 +'), "user_script:1: unexpected symbol near '<eof>'")
  t.equal(run(state, "\nerror('x')"), 'ERR user_script:2: x at @user_script:2')
})

t.test('interpreters that take turns get their own answers, also from compiled code', SLOW, async t => {
  // The second is asked while the first stands in the middle of a call.
  const inner = stateOf(() => ':2\r\n')
  const outer = stateOf(() => run(inner, "return redis.call('PING') + redis.call('PING')"))
  const source = "local sum = 0 for i = 1, 30000 do sum = sum + redis.call('PING') end return sum"
  t.equal(run(outer, source), ':120000\r\n')
  t.equal(run(inner, source), ':60000\r\n')
})

t.test('a call carries its arguments as a canonical request, and long ones and long replies pass', async t => {
  const seen: string[] = []
  const long = 'y'.repeat(300_000)
  const state = stateOf(command => {
    seen.push(command)
    return `$${long.length}\r\n${long}\r\n`
  })
  t.equal(run(state, "return #redis.call('ECHO', 1.5, 3, 'a b')"), `:${long.length}\r\n`)
  t.equal(seen[0], '*4\r\n$4\r\nECHO\r\n$3\r\n1.5\r\n$1\r\n3\r\n$3\r\na b\r\n')
  t.equal(run(state, "return redis.call('ECHO', ('x'):rep(200000))"), `$${long.length}\r\n${long}\r\n`)
  t.equal(seen[1].length, 200_000 + '*2\r\n$4\r\nECHO\r\n$200000\r\n\r\n'.length)
})

t.test('a callback that throws, or answers nonsense, is an error of the script', async t => {
  for (const serve of [
    () => {
      throw new Error('defect')
    },
    () => '$5\r\nab\r\n',
    () => '',
    () => '?1\r\n',
  ]) {
    const state = stateOf(serve)
    t.match(run(state, "return redis.call('PING')"), /^ERR internal error/)
    t.equal(run(state, 'return 1'), ':1\r\n')
  }
})

t.test('a script that wants too much memory is ended, and its memory is given back', async t => {
  const state = stateOf(() => '+OK\r\n', 16 * MIB)
  const greedy = "local t = {} for i = 1, 1e9 do t[i] = ('x'):rep(1e5) .. i end"
  t.match(run(state, greedy), /^ERR not enough memory/)
  t.match(run(state, "return cjson.encode(('x'):rep(15e6))"), /^ERR not enough memory/)
  state.collect()
  t.ok(state.bytes < 2 * MIB, 'what it held is free')
  t.equal(run(state, 'return 1'), ':1\r\n')
})

t.test('errors in the middle of calls leave nothing behind', async t => {
  const state = stateOf(command => (command.includes('bad') ? '-ERR bad\r\n' : ':1\r\n'))
  const script = "for i = 1, 1000 do pcall(redis.call, 'bad', i) redis.pcall('bad') end return redis.call('good')"
  t.equal(run(state, script), ':1\r\n')
  state.collect()
  const before = state.bytes
  for (let i = 0; i < 50; i++) run(state, script)
  state.collect()
  t.ok(state.bytes <= before + 4096, `${state.bytes - before} bytes more`)
})

t.test('calls from C nest as deep as in Lua 5.1, so that the stack of the process never ends', async t => {
  const state = stateOf(() => ':1\r\n')
  const deep: Record<string, string> = {
    pcall: 'local function f() local _, e = pcall(f) return e end return f()',
    xpcall: 'local function f() local _, e = xpcall(f, tostring) return e end return f()',
    gsub: "local function f() return (('x'):gsub('x', f)) end local _, e = pcall(f) return e",
    'gsub with a table':
      "local t t = setmetatable({}, {__index = function() return (('x'):gsub('x', t)) end}) " +
      "local _, e = pcall(string.gsub, 'x', 'x', t) return e",
    sort: 'local function f() table.sort({1, 2}, f) end local _, e = pcall(f) return e',
    'sort of objects':
      'local m = {} function m.__lt() table.sort({setmetatable({}, m), setmetatable({}, m)}) end ' +
      'local _, e = pcall(m.__lt) return e',
    coroutines: 'local function f() local _, e = coroutine.resume(coroutine.create(f)) return e end return f()',
    wrapped:
      'local function f() local r = coroutine.wrap(f)() return r end local _, e = pcall(f) return e:match("C .*")',
    load: 'local function f() load(f) end local _, e = pcall(f) return e',
    foreach: 'local function f() table.foreach({1}, f) end local _, e = pcall(f) return e',
    foreachi: 'local function f() table.foreachi({1}, f) end local _, e = pcall(f) return e',
  }
  for (const [kind, script] of Object.entries(deep)) t.match(run(state, script), /C stack overflow\r\n$/, kind)
  t.equal(run(state, 'return 1'), ':1\r\n')
})

t.test('calls work however deep a script is, and the depth is that of each run', async t => {
  const state = stateOf(() => '+PONG\r\n')
  const deep = `local n = 0
    local function f() n = n + 1 if n < 190 then return select(2, pcall(f)) end return redis.call('PING') end
    return f()`
  for (let i = 0; i < 3; i++) t.equal(run(state, deep), '+PONG\r\n')
  const gsub = `local n = 0
    local function f() n = n + 1 if n < 190 then return (('x'):gsub('x', f)) end return redis.call('PING').ok end
    return f()`
  t.equal(run(state, gsub), '$4\r\nPONG\r\n')
  t.match(run(state, "error('x')"), /x/)
  t.equal(run(state, deep), '+PONG\r\n')
})

t.test('members are written in an order that the keys alone decide', async t => {
  const script = "local t = {} for i = 1, 40 do t[i % 2 == 0 and i * 3 or 'k' .. i] = i end return cjson.encode(t)"
  const first = run(
    stateOf(() => ''),
    script,
  )
  for (let i = 0; i < 3; i++)
    t.equal(
      run(
        stateOf(() => ''),
        script,
      ),
      first,
      'in another interpreter',
    )
  t.equal(
    run(
      stateOf(() => ''),
      'return cjson.encode({x = 1, y = 2})',
    ),
    '$13\r\n{"y":2,"x":1}\r\n',
    'as Lua 5.1',
  )
})

t.test('getfenv, setfenv and newproxy are there when they are wanted', async t => {
  const state = LuaState.open(() => 0, 64 * MIB, true)!
  t.equal(run(state, 'return getfenv(type) == _G and getfenv(pairs) == _G and getfenv(0) == _G'), ':1\r\n')
  t.equal(run(state, 'local f = function() return x end setfenv(f, {x = 7}) return f()'), ':7\r\n')
  t.match(run(state, 'setfenv(0, {})'), /cannot change environment/)
  t.match(run(state, 'setfenv(pairs, {})'), /cannot change environment/)
  t.match(run(state, 'getfenv(string.gsub).x = 1 return tostring(x)'), /nonexistent global variable 'x'/)
  t.equal(run(state, 'return type(newproxy(true))'), '$8\r\nuserdata\r\n')
})

t.test('no way of holding a shared table lets a script change it', async t => {
  const state = stateOf(() => ':1\r\n')
  const constants = Array.from({ length: 300 }, (_, i) => `tostring('c${i}')`).join(' ')
  const attempts = [
    'redis.call = 1',
    'type = 1',
    'KEYS = 1',
    'function string.len() end',
    'function tonumber() end',
    'local r = redis r.call = 1',
    'local r = redis local c = r.call r.call = 1',
    'local r, c = redis, 1 c = r.call r.call = 1',
    'local r = ARGV[1] or redis r.call = 1',
    'local r = (math or redis) r.pi = 1',
    'local t = {math} t[1].pi = 1',
    'local function f() return function() math.pi = 1 end end f()()',
    'local function f(t) t.pi = 1 end f(math)',
    "rawset(cjson, 'encode', 1)",
    'table.insert(table, 1)',
    'table:insert(1)',
    'setmetatable(bit, {})',
    '_G.type = 1',
    '_G.redis.call = 1',
    "loadstring('type = 1')()",
    "loadstring('return math')().pi = 1",
    `${constants} redis.call = 1`,
  ]
  for (const script of attempts) t.match(run(state, script), /Attempt to modify a readonly table/, script.slice(-60))
  const whole = "return {type(redis.call), math.pi, ('ab'):len(), string.len('a'), tonumber('5'), #KEYS}"
  for (const script of [whole, `local _ = _G ${whole}`, `${constants} ${whole}`]) {
    t.equal(run(state, script), '*6\r\n$8\r\nfunction\r\n:3\r\n:2\r\n:1\r\n:5\r\n:0\r\n')
  }
})

t.test('a script finds its own arguments and no unknown global, by whatever way it looks', async t => {
  const state = stateOf(() => ':1\r\n')
  for (const [i, way] of ['ARGV', '_G.ARGV', "loadstring('return ARGV')()", 'ARGV', "rawget(_G, 'ARGV')"].entries()) {
    t.equal(run(state, `return ${way}[1]`, [`${i}`]), `$1\r\n${i}\r\n`, way)
  }
  for (const way of ['', '_G.']) t.match(run(state, `return ${way}nothing`), /nonexistent global variable 'nothing'/)
})

t.test('the index and the intern table give the arguments on the wire, whichever came before', async t => {
  const [placed, parsed] = [new Request(), new Request()]
  const counts = { wrong: 0, interned: 0, unplaced: 0 }
  const state: LuaState = LuaState.open((_, used) => {
    parseOne(state.wire, 0, parsed, used)
    if (state.argc !== parsed.argc) counts.wrong++
    if (state.argc > placed.starts.length && ++counts.unplaced) return state.reply.write(':1\r\n')
    placed.buffer = state.wire
    // Backwards, and not all: an interned string is made when it is asked for.
    for (let i = parsed.argc - 1; i >= 0; i -= 1 + (used % 2)) {
      if (placed.text(i) !== parsed.bytes(i).latin1Slice()) counts.wrong++
      if (placed.interned(i) !== undefined) counts.interned++
    }
    return state.reply.write(':1\r\n')
  }, 64 * MIB)!
  const { starts, lengths, internIds, internKnown } = state.argumentIndex
  Object.assign(placed, { starts, lengths, internTable: new InternTable(internIds, internKnown) })
  const script = `for call = 1, 3000 do
    local words = {}
    for i = 1, math.random(140) do
      local n = math.random(100)
      words[i] = i % 5 == 0 and n / 4 or ('x'):rep(math.random(0, 80)) .. (n % 9 == 0 and '' or n)
    end
    redis.call(unpack(words))
  end`
  t.equal(run(state, script), '$-1\r\n')
  t.equal(counts.wrong, 0)
  t.ok(counts.interned > 10_000 && counts.unplaced > 100, JSON.stringify(counts))
})

t.test('words of a script that share a place do not push each other out', async t => {
  let [words, unnumbered] = [0, 0]
  const state: LuaState = stateOf(command => {
    if (command.endsWith('last\r\n')) {
      words++
      if (state.argumentIndex.internIds[0] === 0) unnumbered++
    }
    return ':1\r\n'
  })
  // Strewn over the heap: neighbours in memory never share a place.
  const script = `local all, words = {}, {}
    for i = 1, 5000 do all[i] = ARGV[1] .. i end
    for i = 1, 100 do words[i] = all[math.random(#all)] end
    for round = 1, 6 do for i = 1, 100 do redis.call(words[i], round == 6 and 'last' or round) end end`
  for (let i = 0; i < 50; i++) run(state, script, [`${i}:`])
  t.equal(words, 5000)
  t.ok(unnumbered < 0.04 * words, `${unnumbered} had no number in their sixth call`)
})

t.test('a list ends at its first nil, whatever its length is said to be', async t => {
  const state = stateOf(() => ':1\r\n')
  const holed = (length: number, hole: number) => `local t = {${'1, '.repeat(length)}} t[${hole}] = nil`
  t.equal(run(state, `${holed(3, 1)} return t`), '*0\r\n')
  t.equal(run(state, `${holed(120, 3)} return {t, 'x'}`), '*2\r\n*2\r\n:1\r\n:1\r\n$1\r\nx\r\n')
  t.equal(run(state, `${holed(120, 13)} t[1] = {7, nil, 8} return t`), `*12\r\n*1\r\n:7\r\n${':1\r\n'.repeat(11)}`)
})

t.test('finalizers that call commands do not write into a result that is on its way', async t => {
  const state: LuaState = LuaState.open(() => state.reply.write(':1\r\n'), 64 * MIB, true)!
  // Sorting the members of a map takes memory, and so brings on collections.
  const script = `local all = {}
    for i = 1, 3000 do all[i] = {map = {a = 1, b = 2}} end
    for i = 1, 3000 do getmetatable(newproxy(true)).__gc = function() redis.pcall('PING') end end
    all[2999] = nil
    return {'first', all}`
  const expected = `*2\r\n$5\r\nfirst\r\n*2998\r\n${'*4\r\n$1\r\na\r\n:1\r\n$1\r\nb\r\n:2\r\n'.repeat(2998)}`
  for (let i = 0; i < 30; i++) t.ok(run(state, script) === expected)
  t.ok(state.bytes < 16 * MIB, `collections go on afterwards: ${state.bytes} bytes`)
})

t.test('a string that takes the place of a collected one is not taken for it', async t => {
  const sent: string[] = []
  const state = stateOf(command => (sent.push(command), ':1\r\n'))
  const expected: string[] = []
  for (let round = 0; round < 4; round++) {
    const script = `for n = 1000, 1999 do
      for time = 1, 3 do redis.call('${round}' .. n) end
      if n % 10 == 0 then collectgarbage() end
    end`
    t.equal(run(state, script), '$-1\r\n')
    for (let n = 3000; n < 6000; n++) expected.push(`*1\r\n$5\r\n${round}${Math.floor(n / 3)}\r\n`)
    if (round === 1) state.collect()
  }
  t.equal(sent.join(''), expected.join(''))
})

t.test('nothing is compiled or dropped in the middle of a script, which goes on', async t => {
  const state: LuaState = stateOf(() => {
    t.throws(() => state.compile(Buffer.from('return 1'), 'script'), /cannot load or remove/)
    t.throws(() => state.drop(1), /cannot load or remove/)
    return ':7\r\n'
  })
  t.equal(run(state, "return redis.call('X') + redis.call('Y')"), ':14\r\n')
})

t.test('a long result makes the wire wide until it has been taken', async t => {
  const state = stateOf(() => '')
  t.equal(run(state, "return ('x'):rep(5e6)").length, 5e6 + '$5000000\r\n\r\n'.length)
  state.shrink()
  t.ok(state.wire.length < MIB)
  t.equal(run(state, 'return 1'), ':1\r\n')
})

t.test('what a large script has made large is as small as before after one collect()', async t => {
  const state = stateOf(() => '')
  state.collect()
  const before = state.bytes
  const script = `local all = {}
    for i = 1, 100000 do all[i] = 'x' .. i end
    local function deep(n) return n > 0 and 1 + deep(n - 1) or 0 end
    return deep(5000) + #table.concat(all)`
  t.equal(run(state, script), ':593895\r\n')
  state.collect()
  t.ok(state.bytes < before + 4096, `${before} bytes, then ${state.bytes}`)
})

t.test('string.format prints integers as printf does', async t => {
  const state = stateOf(() => '')
  // A width of 1 changes no output, but always takes the path through printf.
  const script = `for _, n in ipairs({0, -1 / math.huge, 0.5, 1, -1, 2.5, 3.5, '12', 2^53, 2^63 - 1024, 2^63, 1 / 0}) do
    if string.format('%d %.0f', n, n) ~= string.format('%1d %1.0f', n, n) then return tostring(n) end
  end
  return string.format('%d %.0f', 7, 2^53)`
  t.equal(run(state, script), '$18\r\n7 9007199254740992\r\n')
})
