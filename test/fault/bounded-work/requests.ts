// The requests of the sweeps. They come from the command table and its syntax, so a new command or option is swept
// without a change here. Ranges and counts cover the whole value.

import { commandTable } from '../../../src/commands/all-commands.js'
import type { RespClient } from '../../support/resp-client.js'
import { requestOfRow } from '../../support/row-request.js'
import { requestsFor, variantsOf } from '../stream-costs/requests.js'
import type { LargeValue } from './values.js'

export interface Request {
  readonly command: string
  readonly words: readonly string[]
  /** It asks for all of the value, or is its command's plainest form. A short run sends all such requests. */
  readonly isMain: boolean
}

/** The types on which the commands of a group do their work. Those of other groups run on every type. */
const TYPES: Readonly<Record<string, LargeValue['type']>> = {
  string: 'string',
  bitmap: 'string',
  hyperloglog: 'string',
  list: 'list',
  set: 'set',
  'sorted-set': 'zset',
  geo: 'zset',
  hash: 'hash',
  stream: 'stream',
}

/** These act on the connection or on the server's role, and would end the sweep. */
const ABOUT_THE_SERVER = new RegExp(
  '^((shutdown|monitor|p?sync|replconf|failover|replicaof|slaveof|debug|multi|quit|reset|auth|hello|select|' +
    '[ps]?subscribe)$|(acl|client|config|debug)\\|)',
)

export const COMMANDS = commandTable().entries.filter(
  ({ spec, children }) => children === undefined && !ABOUT_THE_SERVER.test(spec.name),
)

/** @param port of a listener for MIGRATE */
function argumentOf(command: string, name: string, length: number, port: number): string | number | undefined {
  if (/^(min|max)$/.test(name)) {
    const bounds = /lex/.test(command) ? ['-', '+'] : command === 'zrangestore' ? [0, -1] : ['-inf', '+inf']
    return bounds[Number(name === 'max')]
  }
  if (name.startsWith('unix-time')) return name.endsWith('milliseconds') ? 2 ** 42 : 2 ** 32
  if (/^(key\d?|source(key)?)$/.test(name)) return 's'
  if (/^(destination|destkey|newkey)$/.test(name)) return 'out'
  return {
    start: 0,
    stop: -1,
    end: -1,
    offset: 0,
    cursor: 0,
    count: length,
    exactly: length,
    limit: 0,
    len: 0,
    'num-matches': 0,
    'score-min': '-inf',
    'score-max': '+inf',
    radius: 30_000,
    width: 50_000,
    height: 50_000,
    pattern: '*',
    timeout: 1,
    seconds: 86_400,
    milliseconds: 86_400_000,
    encoding: 'u8',
    host: '127.0.0.1',
    port,
    index1: 0,
    script: 'return',
  }[name]
}

/** All requests for a value of this length. */
export function requestsOn({ type }: LargeValue, length: number, port: number): Request[] {
  const commands = COMMANDS.filter(({ spec }) => (TYPES[spec.group] ?? type) === type)
  const requests = commands.flatMap(command => {
    const { name, spec } = command
    const plain = name === 'migrate' ? [] : [requestOfRow(command, n => (n === 0 ? 's' : `other${n}`)).words]
    const variants =
      spec.group === 'stream' || spec.keys.length === 0
        ? []
        : variantsOf(spec, one => String(argumentOf(name, one.name, length, port) ?? 1))
    return [...variants, ...plain].map((words, i) => ({ command: name, words, isMain: i === 0 }))
  })
  const ofStreams = (type === 'stream' ? requestsFor(length) : []).map(({ line, isWhole }) => {
    const words = line.split(' ')
    const command = COMMANDS.find(({ name }) => [words[0], `${words[0]}|${words[1]}`].includes(name.toUpperCase()))!
    return { command: command.name, words, isMain: isWhole || / (ACKED|DELREF)\b/.test(line) }
  })
  return [...ofStreams, ...requests]
}

export function lineOf({ words }: Request): string {
  return words
    .join(' ')
    .replace(/[^ -~].*/s, '…')
    .toUpperCase()
}

/** A short run sends the main requests, and every `stride`th of the others. */
export function sampled(requests: readonly Request[], stride: number): Request[] {
  return requests.filter(({ isMain }, i) => isMain || i % stride === 0)
}

/** These leave a stream that later requests would not find as it was filled. */
const RESHAPES =
  /^X(AUTOCLAIM|GROUP (DESTROY|SETID|DELCONSUMER)|CFG(SET|RESTORE)|JOBSET|SETID|TENANT|PREFIXSET|TRIM)|ACKED/

/** Gives what a later request depends on in `s`. */
export async function shapeOf(client: RespClient): Promise<{ bytes: number; rest: string }> {
  const [bytes, ...rest] = await client.lines(['MEMORY USAGE s', 'TYPE s', 'EXPIRETIME s', 'EXISTS out other1'])
  return { bytes: Number(bytes.slice(1)), rest: rest.join() }
}

/** Whether later requests still meet the value as it was filled. */
export async function isIntact(
  client: RespClient,
  filled: Awaited<ReturnType<typeof shapeOf>>,
  request: Request,
  reply: string,
) {
  if (RESHAPES.test(lineOf(request)) && !reply.startsWith('-')) return false
  const { bytes, rest } = await shapeOf(client)
  return rest === filled.rest && Math.abs(bytes - filled.bytes) < filled.bytes / 10
}
