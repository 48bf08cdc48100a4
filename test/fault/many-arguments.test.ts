// Every variadic command with very many arguments: directly, observed (MULTI, MONITOR, ACL, tracking), from a script,
// and replayed from the journal. LONG=1 sends 1,000,000. Otherwise the server gets a stack so small that spreading
// the shorter list into a call overflows it.

import { once } from 'node:events'
import { connect } from 'node:net'
import t from 'tap'
import { commandTable } from '../../src/commands/all-commands.js'
import { SLOW } from '../support/slow.js'
import { startServer } from '../support/start-server.js'
import { tempDir } from '../support/temp-dir.js'

const LONG = Boolean(process.env.LONG)
const ARGUMENTS = LONG ? 1_000_000 : 13_000
/** More than 1,024 pairs, which is the shortest step of a long command. */
const OBSERVED_ARGUMENTS = LONG ? ARGUMENTS : 2200
/** Lua's unpack() takes fewer than 8,000. */
const SCRIPT_ARGUMENTS = LONG ? 7900 : 500

/**
 * Run in order, and none may fail. `a|b` tries both commands, `[...]` is repeated with `#` counting, and N is the
 * number of repeats.
 */
const CASES = `msetnx|mset [k# v]; mget|exists|touch [k#]; bitop OR bits [k#]; del|unlink [k#]
  sadd|smismember set [m#]; sinter|sunion|sdiff set [k#]; sinterstore|sunionstore|sdiffstore to set [k#]
  sintercard|zintercard|zunion|zinter|zdiff N [k#]; zunionstore|zinterstore to N [k#] WEIGHTS [#]
  zdiffstore to N [k#]; srem set [m#]; hset hash [f# v]; hmset hash [g# v]; hmget hash [f#]
  hexpire|hpexpire hash 9000000 FIELDS N [f# g#]; httl|hpttl|hexpiretime|hpexpiretime|hpersist hash FIELDS N [f#]
  hexpireat|hpexpireat hash 1 FIELDS N [f# g#]; hdel hash [f#]; lpush|rpush|lpushx|rpushx list [#]
  hsetex hash EX 9000 FIELDS PAIRS [f# v]; hgetex hash PERSIST FIELDS N [f#]; hgetdel hash FIELDS N [f#]
  msetex PAIRS [x# v] EX 9000; bitfield bits [INCRBY u8 # 1]; bitfield_ro bits [GET u8 #]
  pfadd|pfcount|pfmerge hll [k#]; geopos|geohash geo [m#]
  lmpop N [k#] LEFT; blmpop 0.001 N [k#] LEFT
  zadd zset [# m#]; geoadd geo [1 1 m#]; zmscore|zrem zset [m#]; zmpop N [k#] MIN; bzmpop 0.001 N [k#] MIN
  rpush one 1; sort|sort_ro one [GET k#*]; xadd s 1 [f# v]; xgroup create s g 0; xgroup create empty g 0 MKSTREAM
  xreadgroup GROUP g c STREAMS [s] [>]; xreadgroup GROUP g c CLAIM 1 STREAMS [empty] [>]; xread STREAMS [k#] [0]
  xclaim s g d 0 [#-0] JUSTID; xextend s g d IDS N [#-0]; xnack s g FAIL IDS N [#-0] OWNER d
  xstatus s g IDS N [#-0]; xcancel s g IDS N [#-0]; xnack s g FAIL IDS N [#-0]; xack s g [#-0]; xackdel s g IDS N [#-0]
  xschedule later IN 0 [f# v]; xcfgrestore later SCHEDULED 1-9 [f# v]
  xjobset s g job; xjobadd s 0 job a [f# v]; xjobadd s 9000000 job b [f# v]; xjobdone s g [#-0 r p]
  xmack 1 s g IDS N [#-0]; xdelex s IDS N [#-0]; xdel s [#-0]; migrate 127.0.0.1 PORT  0 1 KEYS [k#]
  command getkeys migrate h 1  0 1 KEYS [k#]; command getkeysandflags migrate h 1  0 1 KEYS [k#]
  command info [c#]; command docs [c#]; info [s#]; pubsub numsub [c#]; pubsub shardnumsub [c#]`
/** Not allowed in scripts. */
const CLIENT_CASES = `config get [c#]; latency reset [e#]; latency histogram [c#]; client list ID [#]; script exists [#]
  eval|eval_ro return(1) N [k#]; evalsha|evalsha_ro SHA 0 [#]; fcall|fcall_ro f N [k#]; hello 3 [SETNAME n#]
  acl setuser u [~k# &c# >p# +echo|#]; acl dryrun default del [k#]; acl deluser u [u#]
  subscribe|unsubscribe|psubscribe|punsubscribe [c#]; xread BLOCK 1 STREAMS [k#] [0]
  blpop|brpop|bzpopmin|bzpopmax [k#] 0.001; xfollow STREAMS [k#] [0]; xunfollow STREAMS [k#]`
/** Not allowed in transactions, or in conflict with the observed client's tracking. */
const DIRECT_CASES = `watch [k#]; unwatch; ssubscribe|sunsubscribe [c#]; client tracking ON BCAST [PREFIX p#:]
  client tracking OFF`

const NO_MORE_REPLIES = ['quit', 'psync']

function casesOf(text: string): string[] {
  return text.split(/[;\n] */).flatMap(line => {
    const [names] = line.split(' ')
    return names.split('|').map(name => name + line.slice(names.length))
  })
}

function expand(template: string, count: number): string[] {
  const groups = template.match(/\[.*?\]/g) ?? []
  const repeats = Math.ceil(count / groups.join(' ').split(' ').length)
  return template
    .replace(' PAIRS ', ` ${repeats} `)
    .replace(' N ', ` ${repeats * (groups[0] ?? '').split(' ').length} `)
    .replace(/\[(.*?)\]/g, (_, group: string) => {
      const parts = group.split('#')
      return Array.from({ length: repeats }, (_, i) => parts.join(String(i + 1))).join(' ')
    })
    .split(' ')
}

/** A client that returns its replies as one text: parsing millions of elements would dominate the test. */
function open(port: number): (...commands: string[][]) => Promise<string> {
  const socket = connect(port, '127.0.0.1').setEncoding('latin1').unref()
  const chunks: AsyncIterator<string> = socket.on('error', () => undefined)[Symbol.asyncIterator]()
  return async (...commands) => {
    const encode = (words: string[]) => `*${words.length}\r\n${words.map(w => `$${w.length}\r\n${w}\r\n`).join('')}`
    socket.write([...commands, ['PING', 'the-end']].map(encode).join(''), 'latin1')
    let text = ''
    for (let tail = ''; !tail.includes('the-end\r\n');) {
      const { value, done } = await chunks.next()
      if (done) throw new Error(`connection closed at ${commands.map(words => words[0]).join()}`)
      text += value
      tail = tail.slice(-10) + value
    }
    return text
  }
}

t.test('variadic commands', { ...SLOW, timeout: LONG ? 3_600_000 : 240_000 }, async t => {
  const args = ['--enable-debug-command', 'yes', '--client-output-buffer-limit', 'pubsub 0 0 0']
  const options = { dir: tempDir(t), args, through: LONG ? [] : [process.execPath, '--stack-size=100'] }
  let server = await startServer(options)
  t.teardown(() => server.kill9())
  const send = open(server.port)
  const library = "#!lua name=l\nredis.register_function{function_name='f',callback=function() end,flags={'no-writes'}}"
  await send(['HELLO', '3'], ['FUNCTION', 'LOAD', library])
  const sha = (await send(['SCRIPT', 'LOAD', 'return 1'])).split('\r\n')[1]
  const run = async (mode: string, cases: string[], count: number, wrap: (words: string[]) => string[][]) => {
    await send(['FLUSHALL'])
    for (const template of cases) {
      const words = expand(template.replace('SHA', sha).replace('PORT', String(server.port)), count)
      t.equal(/^-.{0,200}/m.exec(await send(...wrap(words)))?.[0], undefined, `${mode}: ${template}`)
    }
  }
  const all = [CASES, CLIENT_CASES, DIRECT_CASES].flatMap(casesOf)
  const others = commandTable()
    .commands.flatMap(spec => spec.subcommands ?? [spec])
    .filter(({ arity, name }) => arity < 0 && !NO_MORE_REPLIES.includes(name))
    .map(({ name }) => name.replace('|', ' '))
    .filter(name => !all.some(template => template.startsWith(`${name} `) && template.includes('[')))
  const numbers = expand('[#]', ARGUMENTS)
  for (const name of others) t.match(await send(name.split(' ').concat(numbers)), /^[-+:=*_]/, `${name} answers`)

  await run('direct', all, ARGUMENTS, words => [words])
  await run('script', casesOf(CASES), SCRIPT_ARGUMENTS, words => [
    ['EVAL', 'return redis.call(unpack(ARGV))', '0', ...words],
  ])

  const monitor = connect(server.port, '127.0.0.1')
  monitor.write('MONITOR\r\n')
  await once(monitor.resume(), 'data')
  const setUp = 'ACL SETUSER limited on nopass %R~* ~?* &* +@all; AUTH limited x; CLIENT TRACKING ON'
  t.match(await send(...setUp.split('; ').map(line => line.split(' '))), '+OK\r\n'.repeat(3))
  await run('observed', [CASES, CLIENT_CASES].flatMap(casesOf), OBSERVED_ARGUMENTS, words => [
    ['MULTI'],
    words,
    ['EXEC'],
  ])
  monitor.destroy()

  const digest = await open(server.port)(['DEBUG', 'DIGEST'])
  t.match(digest, /^\+(?!0{40})[0-9a-f]{40}/)
  await server.kill9()
  server = await startServer(options)
  t.equal(await open(server.port)(['DEBUG', 'DIGEST']), digest, 'the same data after kill -9')
})
