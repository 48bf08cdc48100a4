// A run that is aborted for a cold read leaves no trace: each case gives the same on cold data as in memory.

import t from 'tap'
import { FakeClock, systemClock } from 'millrace-shared/clock'
import { emptyKernelCache } from '../../support/cold-device.js'
import { startInProcess } from '../../support/in-process.js'
import { tempDir } from '../../support/temp-dir.js'
import { unloadEverything } from '../../support/unload.js'

const device = emptyKernelCache(t)
// A script that has taken long is not aborted, so the wall clock moves only when a test says so.
const wall = new FakeClock(systemClock.nowMs())
const clock = { nowMs: () => wall.nowMs(), nowUs: () => wall.nowUs(), monotonicUs: () => systemClock.monotonicUs() }
const { server, connect } = await startInProcess(t, tempDir(t), {}, undefined, { clock })
const client = await connect()

const READ = "redis.call('GET', 'cold')"
const script = (body: string): string => `EVAL "${body}" 0`

interface Case {
  readonly setUp?: readonly string[]
  readonly run: string
  readonly check?: readonly string[]
  /** The part of the replies that is compared. */
  readonly only?: RegExp
  /** The run is not aborted, so it reads on the main thread. */
  readonly blocks?: boolean
}

const LFU = 'CONFIG SET maxmemory-policy allkeys-lfu lfu-log-factor 0'
const KEYMISS = ['CONFIG SET notify-keyspace-events Em', 'PSUBSCRIBE *']
const MANY = Array.from({ length: 200 }, (_, i) => `key${i}`)
const library = (body: string): string =>
  `FUNCTION LOAD REPLACE "#!lua name=l\\nredis.register_function('f', function() ${body} end)"`

const CASES: Record<string, Case> = {
  'settings of cjson': {
    run: script(
      'local p, d = cjson.encode_number_precision(), cjson.decode_max_depth() ' +
        `cjson.encode_number_precision(3) cjson.decode_max_depth(1) ${READ} ` +
        'cjson.encode_number_precision(p) cjson.decode_max_depth(d) return {p, d}',
    ),
    check: [script("return cjson.encode(cjson.decode('[[1234567]]'))")],
  },
  'a setting that the script leaves changed': {
    setUp: [script('cjson.encode_max_depth(1000)')],
    run: script(`cjson.encode_max_depth(cjson.encode_max_depth() + 1) ${READ}`),
    check: [script('return cjson.encode_max_depth()')],
  },
  'math.random': {
    setUp: [script('math.randomseed(7)')],
    run: script(`local n = math.random(1e6) ${READ} return n`),
    check: [script('return math.random(1e6)')],
  },
  'math.random in a function': {
    setUp: [script('math.randomseed(7)'), library(`local n = math.random(1e6) ${READ} return n`)],
    run: 'FCALL f 0',
  },
  'settings of the collector': {
    run: script(
      "local p, s = collectgarbage('setpause', 333), collectgarbage('setstepmul', 444) " +
        `local r = collectgarbage('isrunning') collectgarbage('stop') ${READ} collectgarbage('restart') ` +
        "collectgarbage('setpause', p) collectgarbage('setstepmul', s) return {p, s, r}",
    ),
  },
  'SELECT and redis.setresp': {
    run: script(
      `local v = redis.call('GET', 'absent') redis.setresp(3) ${READ} redis.call('SELECT', 1) return type(v)`,
    ),
    check: ['EXISTS cold'],
  },
  'keymiss events of a command': { setUp: KEYMISS, run: 'MGET absent cold other', check: ['PING'] },
  'keymiss events of a script, and their order': {
    setUp: KEYMISS,
    run: script(`redis.call('GET', 'absent') ${READ} redis.call('PUBLISH', 'c', 'm') redis.call('GET', 'other')`),
    check: ['PING'],
  },
  'keymiss events before those of a write': {
    setUp: ['CONFIG SET notify-keyspace-events Em$', 'PSUBSCRIBE *'],
    run: 'BITOP OR target absent cold',
    check: ['PING'],
  },
  'LFU counts of a read': { setUp: [LFU], run: 'MGET warm cold warm', check: ['OBJECT FREQ warm', 'OBJECT FREQ cold'] },
  'LFU counts of a write': { setUp: [LFU], run: 'APPEND cold x', check: ['OBJECT FREQ cold'] },
  'LFU counts of keys that were closed during the script': {
    setUp: [LFU, `MSET ${MANY.join(' v ')} v`],
    run: script(`for i = 0, 199 do redis.call('TOUCH', 'key' .. i) end ${READ}`),
    check: ['OBJECT FREQ key0', 'OBJECT FREQ key199'],
  },
  'access times': {
    run: script(`local s = redis.call('OBJECT', 'IDLETIME', 'cold') ${READ} return s`),
    check: ['OBJECT IDLETIME cold'],
  },
  statistics: {
    setUp: ['CONFIG RESETSTAT'],
    run: script(`redis.call('STRLEN', 'absent') redis.call('EXISTS', 'warm') ${READ}`),
    check: ['INFO stats commandstats', 'LATENCY HISTOGRAM strlen'],
    only: /keyspace_\w+:\d+|cmdstat_(strlen|exists|get|eval):calls=\d+|calls\r\n:\d+/g,
  },
  'the slow log': {
    setUp: ['CONFIG SET slowlog-log-slower-than 0', 'SLOWLOG RESET'],
    run: script(`redis.call('EXISTS', 'warm') ${READ}`),
    check: ['SLOWLOG LEN'],
    blocks: true,
  },
  'errors and the ACL log': {
    setUp: ['ACL SETUSER u on nopass +@all -ttl ~*', 'AUTH u any', 'ACL LOG RESET', 'CONFIG RESETSTAT'],
    run: script(`redis.pcall('TTL', 'warm') redis.pcall('LLEN', 'warm') ${READ}`),
    check: ['INFO errorstats', 'ACL LOG'],
    only: /errorstat_.*|count\r\n:\d+/g,
    blocks: true,
  },
  'tracked keys': {
    setUp: ['CLIENT TRACKING ON'],
    run: `EVAL "redis.call('EXISTS', KEYS[1]) ${READ}" 1 warm`,
    check: ['SET warm changed', 'PING'],
    blocks: true,
  },
}

async function outcomeOf({ setUp = [], run, check = [], only }: Case, isCold: boolean): Promise<string> {
  await client.lines([
    'FLUSHALL',
    'CONFIG SET notify-keyspace-events "" maxmemory-policy noeviction slowlog-log-slower-than -1',
    'MSET cold value warm value',
  ])
  const user = await connect()
  await user.lines(['HELLO 3', ...setUp])
  wall.advance(5000)
  if (isCold) await unloadEverything(server)
  device.clear()
  user.socket.end([run, ...check, ''].join('\r\n'))
  const text = String(await user.closed())
  return only === undefined ? text : text.match(only)!.sort().join()
}

for (const [name, one] of Object.entries(CASES)) {
  await t.test(name, async t => {
    await client.command('CONFIG', 'SET', 'lfu-decay-time', 0)
    const expected = await outcomeOf(one, false)
    t.notMatch(expected, /^-/m)
    t.equal(await outcomeOf(one, true), expected)
    if (one.blocks === true) t.ok(device.blocking.length > 0, 'the run was not aborted')
    else t.same([device.fetched.length > 0, device.blocking], [true, []], 'the run was aborted')
  })
}
