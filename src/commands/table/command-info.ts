// How a row is told to clients: the ten fields of COMMAND INFO, the map of COMMAND DOCS, and the ACL categories.

import type { Reply } from '../../resp/reply.js'
import { writeMap } from '../shared/reply-fields.js'
import type { ReplyFields } from '../shared/reply-fields.js'
import { Flag } from './metadata.js'
import type { CommandMetadata, KeySpec, CommandGroup } from './metadata.js'
import { syntaxOf } from './redis-syntax.js'
import { parseSyntax } from './syntax.js'
import type { SyntaxArgument } from './syntax.js'

/** In the order in which Redis prints them. */
const FLAG_NAMES: readonly (readonly [number, string])[] = [
  [Flag.Write, 'write'],
  [Flag.ReadOnly, 'readonly'],
  [Flag.DenyOom, 'denyoom'],
  [Flag.Admin, 'admin'],
  [Flag.PubSub, 'pubsub'],
  [Flag.NoScript, 'noscript'],
  [Flag.Blocking, 'blocking'],
  [Flag.Loading, 'loading'],
  [Flag.Stale, 'stale'],
  [Flag.SkipMonitor, 'skip_monitor'],
  [Flag.SkipSlowlog, 'skip_slowlog'],
  [Flag.Fast, 'fast'],
  [Flag.NoAuth, 'no_auth'],
  [Flag.NoMandatoryKeys, 'no_mandatory_keys'],
  [Flag.NoAsyncLoading, 'no_async_loading'],
  [Flag.NoMulti, 'no_multi'],
  [Flag.MovableKeys, 'movablekeys'],
  [Flag.AllowBusy, 'allow_busy'],
]

export const CATEGORIES = [
  'keyspace',
  'read',
  'write',
  'set',
  'sortedset',
  'list',
  'hash',
  'string',
  'bitmap',
  'hyperloglog',
  'geo',
  'stream',
  'pubsub',
  'admin',
  'fast',
  'slow',
  'blocking',
  'dangerous',
  'connection',
  'transaction',
  'scripting',
] as const

/** The category of a group is its name, if that is one, apart from these. */
const GROUP_CATEGORIES: Partial<Record<CommandGroup, readonly string[]>> = {
  generic: ['keyspace'],
  'sorted-set': ['sortedset'],
  transactions: ['transaction'],
  pubsub: [],
}

/** The categories of a row without '@': its own and those its flags imply, in Redis' order. */
export function categoriesOf(spec: CommandMetadata): string[] {
  const { flags, categories = GROUP_CATEGORIES[spec.group] ?? [spec.group] } = spec
  const has = new Set<string>(categories)
  if (flags & Flag.Write) has.add('write')
  // Scripts read and write what they like: they belong to neither.
  if (flags & Flag.ReadOnly && !has.has('scripting')) has.add('read')
  if (flags & Flag.Admin) has.add('admin').add('dangerous')
  if (flags & Flag.PubSub) has.add('pubsub')
  if (flags & Flag.Blocking) has.add('blocking')
  has.add(flags & Flag.Fast ? 'fast' : 'slow')
  return CATEGORIES.filter(category => has.has(category))
}

export function writeInfo(reply: Reply, spec: CommandMetadata): void {
  const range = legacyRange(spec.keys)
  reply.array(10)
  reply.latin1(spec.name)
  reply.integer(spec.arity)
  writeWords(
    reply,
    FLAG_NAMES.filter(([bit]) => spec.flags & bit).map(([, name]) => name),
  )
  for (const position of range) reply.integer(position)
  writeWords(
    reply,
    categoriesOf(spec).map(category => `@${category}`),
  )
  const tips = spec.tips ?? []
  reply.set(tips.length)
  for (const tip of tips) reply.latin1(tip)
  reply.set(spec.keys.length)
  for (const key of spec.keys) writeKeySpec(reply, key)
  const subcommands = spec.subcommands ?? []
  if (subcommands.length === 0) reply.set(0)
  else reply.array(subcommands.length)
  for (const sub of subcommands) writeInfo(reply, sub)
}

export function writeWords(reply: Reply, words: readonly string[]): void {
  reply.set(words.length)
  for (const word of words) reply.status(word)
}

/** First key, last key and step, for clients older than key specifications. */
function legacyRange(keys: readonly KeySpec[]): [number, number, number] {
  let range: [number, number, number] = [0, 0, 0]
  for (const { begin, find } of keys) {
    if (begin === 'unknown' || !('index' in begin) || find === 'unknown' || !('lastKey' in find)) continue
    const last = find.lastKey < 0 ? find.lastKey : begin.index + find.lastKey
    if (range[0] === 0) range = [begin.index, last, find.step]
    else if (range[1] >= 0 && begin.index === range[1] + 1) range = [range[0], last, 1]
  }
  return range
}

function writeKeySpec(reply: Reply, { flags, begin, find }: KeySpec): void {
  reply.map(3)
  reply.latin1('flags')
  writeWords(reply, flags)
  reply.latin1('begin_search')
  if (begin === 'unknown') writeMethod(reply, 'unknown', {})
  else if ('index' in begin) writeMethod(reply, 'index', { index: begin.index })
  else writeMethod(reply, 'keyword', { keyword: begin.keyword, startfrom: begin.startFrom })
  reply.latin1('find_keys')
  if (find === 'unknown') writeMethod(reply, 'unknown', {})
  else if ('lastKey' in find) {
    writeMethod(reply, 'range', { lastkey: find.lastKey, keystep: find.step, limit: find.limit })
  } else {
    writeMethod(reply, 'keynum', { keynumidx: find.keyNumIndex, firstkey: find.firstKey, keystep: find.step })
  }
}

function writeMethod(reply: Reply, type: string, fields: ReplyFields): void {
  writeMap(reply, { type }, 1)
  reply.latin1('spec')
  writeMap(reply, fields)
}

/** Name, then the map of its documentation. */
export function writeDocs(reply: Reply, spec: CommandMetadata): void {
  const subcommands = spec.subcommands ?? []
  reply.latin1(spec.name)
  const args = parseSyntax(syntaxOf(spec), spec.keys.length)
  const { summary, since, group, complexity } = spec
  const fields = { summary, since, group, ...(complexity !== undefined && { complexity }) }
  writeMap(reply, fields, Number(args.length > 0) + Number(subcommands.length > 0))
  if (args.length > 0) writeArguments(reply, args)
  if (subcommands.length === 0) return
  reply.latin1('subcommands')
  reply.map(subcommands.length)
  for (const sub of subcommands) writeDocs(reply, sub)
}

function writeArguments(reply: Reply, args: readonly SyntaxArgument[]): void {
  reply.latin1('arguments')
  reply.array(args.length)
  for (const { name, type, token, keySpecIndex, optional, multiple, multipleToken, children } of args) {
    const fields: Record<string, string | number> = { name, type }
    if (children === undefined) fields.display_text = name
    if (keySpecIndex !== undefined) fields.key_spec_index = keySpecIndex
    if (token !== undefined) fields.token = token === '""' ? '' : token
    const flags = [optional && 'optional', multiple && 'multiple', multipleToken && 'multiple_token'].filter(
      flag => typeof flag === 'string',
    )
    writeMap(reply, fields, Number(flags.length > 0) + Number(children !== undefined))
    if (flags.length > 0) {
      reply.latin1('flags')
      writeWords(reply, flags)
    }
    if (children !== undefined) writeArguments(reply, children)
  }
}
