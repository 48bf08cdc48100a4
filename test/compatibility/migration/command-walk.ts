// Calls of every write command of a server with every option, derived from its own COMMAND DOCS.

import { Redis } from 'ioredis'

type Word = string | Buffer
type Fields = Record<string, unknown>

interface Argument {
  readonly name: string
  readonly type: string
  readonly token?: string
  readonly flags?: string[]
  readonly arguments?: Argument[]
}

/** They need a cluster, another server or an unsupported type, or are refused to clients. */
const LEFT_OUT = /^(ar[a-z]+|v[a-z]+|trimslots|sflush|cluster\|.*|migrate|pfdebug|xidmprecord)$/i
/** They would hide the results of earlier calls. */
const FIRST = /^(flush|swapdb|function\|flush)/
/** Redis' own replicas differ after these. */
const NOT_PROPAGATED = [/^x(add|trim) (?=.*MINID ~).*(ACKED|DELREF)/]
const FUTURE_S = 4_000_000_000
const LIBRARY = "#!lua name=walk\nredis.register_function('walk', function() return 1 end)"
const LOAD = ['LOAD', 'REPLACE', LIBRARY]

/** What a key of each group holds before a call. */
const FIXTURES: Record<string, string> = {
  string: 'SET K 2',
  bitmap: 'SET K ab; APPEND K K',
  hyperloglog: 'PFADD K a K',
  list: 'RPUSH K 3 a 2 a b',
  generic: 'RPUSH K 3 1 2 1',
  set: 'SADD K a b K',
  hash: 'HSET K a 1 b 2 c 3; HPEXPIREAT K 4100000000000 FIELDS 1 b',
  'sorted-set': 'ZADD K 1 a 1 b 1 K',
  geo: 'GEOADD K 1 1 a 1 1 b 1.01 1.3 c 2 2 d 1.5 1.1 e 1 1 f 1 1 g 1 1 h 1 1 i',
  stream: `XADD K 1 a 1; XADD K 2 a 2; XADD K 3 a 3; XADD K 4 a 4; XGROUP CREATE K g 0; XGROUP CREATE K h 0
    XREADGROUP GROUP g c COUNT 3 STREAMS K >; XREADGROUP GROUP h c COUNT 2 STREAMS K >; XACK K g 1; XACK K h 1`,
}

/** Candidates for an argument, by `command name` or its name; the first rule that matches counts. */
const VALUES: [RegExp, ...string[]][] = [
  [/ (unix-time-seconds)$/, String(FUTURE_S), '1'],
  [/ (unix-time-milliseconds)$/, `${FUTURE_S}000`, '1'],
  [/^(blmpop|bzmpop|b[lrz]\w+) timeout$|^xreadgroup milliseconds$/, '1'],
  [/^xreadgroup id$/, '>'],
  [/ min-idle-time$/, '0'],
  [/ (seconds|milliseconds|ttl)$/, '3000000000', '0'],
  [/^xclaim ms$/, '50000'],
  [/^xadd id$/, '7-1', '7-*'],
  [/^xsetid (last-id|entries.added)$/, '9'],
  [/ (group|groupname)$/, 'g', 'new'],
  [/ (consumer|consumername)$/, 'c', 'new'],
  [/ (numkeys|numfields|numids|num-fields|weight|offset|index|start|db|destination-db|index1|maxsize)$/, '1'],
  [/ (num-vertices)$/, '3'],
  [/ (radius|width|height)$/, '90', '90000'],
  [/ (longitude|latitude)$/, '1', '1.2'],
  [/ min$/, '<min>'],
  [/ max$/, '<max>'],
  [/^bitop operation$/, 'AND', 'OR', 'XOR', 'NOT'],
  [/ encoding$/, 'u8', 'i5'],
  [/^setbit value$/, '0', '1'],
  [/ library-name$/, 'walk'],
  [/ function-code$/, LIBRARY],
  [/ (by-|get-)?pattern$/, 'w*', '#'],
  [/ (member|field|element|pivot)$/, 'a', 'b', 'new'],
  [/ (float|increment)$/, '2', '0.1'],
  [/ lowerbound$/, '0'],
  [/ upperbound$/, '3', '100'],
  [/./, '2'],
]

function fieldsOf(list: unknown): Fields {
  const items = (list ?? []) as unknown[]
  return Object.fromEntries(items.flatMap((name, i) => (i % 2 === 0 ? [[name, items[i + 1]]] : [])))
}

function argumentsOf(docs: Fields): Argument[] {
  const list = ((docs.arguments ?? []) as unknown[]).map(fieldsOf)
  return list.map(fields => ({ ...fields, arguments: argumentsOf(fields) }) as unknown as Argument)
}

/** The first form of each part, then each other form of one part, then each pair of other forms. */
function combinations(parts: string[][][]): string[][] {
  const changes = parts.flatMap((forms, at) => forms.slice(1).map(form => ({ at, form })))
  const pairs = changes.flatMap(a => changes.filter(b => b.at > a.at).map(b => [a, b]))
  return [[], ...changes.map(one => [one]), ...pairs].map(changed =>
    parts.flatMap((forms, at) => changed.find(one => one.at === at)?.form ?? forms[0]),
  )
}

function formsOf(command: string, { name, type, token, flags, arguments: inner = [] }: Argument): string[][] {
  let forms: string[][]
  if (command === 'bitop' && name === 'key') forms = [['<key>'], ['<key>', '<key>', '<missing>']]
  else if (type === 'pure-token') forms = [[]]
  else if (type === 'key') forms = [['<key>'], ['<missing>']]
  else if (type === 'oneof') forms = inner.flatMap(one => formsOf(command, one))
  else if (type === 'block') forms = combinations(inner.map(one => formsOf(command, one)))
  else if (/^serialized|digest$/.test(name)) forms = [[`<${name}>`]]
  else {
    const [, ...values] = VALUES.find(([pattern]) => pattern.test(`${command} ${name.toLowerCase()}`))!
    forms = values.map(value => [value])
  }
  if (/polygon/i.test(name)) return [['BYPOLYGON', ...'3 0 0 3 0.5 0.5 3'.split(' ')]]
  if (token !== undefined) forms = forms.map(form => [token, ...form])
  return flags?.includes('optional') ? [[], ...forms] : forms
}

/**
 * Runs the calls, each on keys of its own.
 * @param withPairs otherwise, a call with several options runs only if one of them has not succeeded yet
 * @returns the commands and keywords that never succeeded
 */
export async function walkWriteCommands(port: number, withPairs: boolean): Promise<string[]> {
  const client = new Redis({ host: '127.0.0.1', port, protocol: 2 })
  const send = ([name, ...args]: Word[]): Promise<unknown> => client.call(String(name), args).catch(error => error)
  try {
    await client.multi().set('sample', '2').call('FUNCTION', LOAD).exec()
    const [value, libraries] = [await client.dumpBuffer('sample'), await client.callBuffer('FUNCTION', 'DUMP')]
    const digest = String(await send(['DIGEST', 'sample']))
    const untried: string[] = []
    let keys = 0
    for (const [name, docs] of await writeCommands(client)) {
      const calls = combinations(argumentsOf(docs).map(one => formsOf(name, one)))
      const keywords = (words: string[]): string[] => ['', ...words.filter(word => /^[A-Z~=]+$/.test(word))]
      const open = new Set(calls.flatMap(keywords))
      for (const call of calls) {
        if (NOT_PROPAGATED.some(pattern => pattern.test(`${name} ${call.join(' ')}`))) continue
        if (!keywords(call).some(word => open.has(word)) && !withPairs && keywords(call).length > 2) continue
        const words = call.map((word): Word => {
          const isLexical = name.endsWith('lex') || call.includes('BYLEX')
          if (word === '<min>') return isLexical ? '-' : '0'
          if (word === '<max>') return isLexical ? '[b' : '1'
          if (word.endsWith('digest>')) return digest
          if (word.startsWith('<serialized')) return (name === 'function|restore' ? libraries : value) as Buffer
          if (word !== '<key>' && word !== '<missing>') return word
          const key = `${name}:${keys++}`
          const fixture = word === '<key>' ? (FIXTURES[String(docs.group)] ?? FIXTURES.generic) : ''
          for (const line of fixture.match(/\w[^;\n]+/g) ?? []) void send(line.replace(/\bK\b/g, key).split(' '))
          return key
        })
        if (name.startsWith('function')) void send(['FUNCTION', ...(name.endsWith('delete') ? LOAD : ['FLUSH'])])
        const command = [...name.split('|'), ...words]
        // Inside a transaction nothing blocks.
        const isBlocking = /^b[lrz]/.test(name) || call.includes('BLOCK')
        const replies = await Promise.all((isBlocking ? [['MULTI'], command, ['EXEC']] : [command]).map(send))
        if (!replies.flat().some(reply => reply instanceof Error)) for (const word of keywords(call)) open.delete(word)
      }
      for (const word of open) untried.push(`${name} ${word}`.trim())
    }
    return untried.sort()
  } finally {
    client.disconnect()
  }
}

async function writeCommands(client: Redis): Promise<[string, Fields][]> {
  type Info = [name: string, arity: number, flags: string[], ...rest: unknown[]]
  const infos = ((await client.call('COMMAND')) as Info[]).flatMap(info => [info, ...(info[9] as Info[])])
  const names = infos.filter(([name, , flags]) => flags.includes('write') && !LEFT_OUT.test(name)).map(([name]) => name)
  names.sort().sort((a, b) => Number(FIRST.test(b)) - Number(FIRST.test(a)))
  const docs = fieldsOf(await client.call('COMMAND', 'DOCS', ...names))
  return names.map(name => [name, fieldsOf(docs[name])])
}
