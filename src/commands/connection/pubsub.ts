// Publish and subscribe. Subscribing and leaving answer with confirmations, one for each name, which PubSub writes:
// they are no replies, so CLIENT REPLY does not silence them.

import { globMatch } from '../../base/glob.js'
import { ReplyError } from '../../base/errors.js'
import { requireEntries } from '../../base/working-memory.js'
import type { Args } from '../table/args.js'
import type { CommandContext } from '../table/context.js'
import { defineContainer } from '../shared/container.js'
import type { SubscriptionKind } from '../table/session.js'
import { defineCommand, Flag, keysAt, withDefaults } from '../table/spec.js'
import type { CommandSpec, KeySpec } from '../table/spec.js'
import { subcommandSyntax } from '../stream/arguments.js'

const COMMON = Flag.PubSub | Flag.Loading | Flag.Stale

/** In a cluster shard channels are placed like keys, though they are none. */
function shardNames(last: number): KeySpec[] {
  return keysAt(['not_key'], 1, last)
}

const NO_WAITING = "ERR SSUBSCRIBE isn't allowed for a DENY BLOCKING client"

const sinceOf = (kind: SubscriptionKind): string => (kind === 'shard' ? '7.0.0' : '2.0.0')

/** SUBSCRIBE and UNSUBSCRIBE of one kind. `joins` and `leaves` are what their summaries call its names. */
function subscriptions(kind: SubscriptionKind, prefix: string, joins: string, leaves: string): CommandSpec<never>[] {
  const define = withDefaults({
    flags: COMMON | Flag.NoScript,
    keys: kind === 'shard' ? shardNames(-1) : [],
    group: 'pubsub',
    since: sinceOf(kind),
    complexity: `O(1) for every ${kind === 'pattern' ? 'pattern' : 'channel'}`,
  })
  const subscribe = define({
    name: `${prefix}subscribe`,
    arity: -2,
    channels: { first: 1, last: -1, pattern: kind === 'pattern' },
    summary: `Subscribes to ${joins}.`,
    parse: (args: Args) => args.texts(),
    run(ctx, wanted) {
      // Redis lets the older two into transactions for the sake of what was written before it knew better.
      if (kind === 'shard' && !ctx.isTopLevel) throw new ReplyError(NO_WAITING)
      requireEntries(ctx.server.pubsub.count(kind), wanted.length)
      for (const one of wanted) ctx.server.pubsub.subscribe(ctx.session, kind, one)
    },
  })
  const unsubscribe = define({
    name: `${prefix}unsubscribe`,
    arity: -1,
    summary: `Unsubscribes from ${leaves}, or all of them.`,
    parse: (args: Args) => args.texts(),
    run({ server: { pubsub }, session }, left) {
      if (left.length === 0) pubsub.unsubscribeAll(session, kind)
      for (const one of left) pubsub.unsubscribe(session, kind, one)
    },
  })
  return [subscribe, unsubscribe]
}

function publishing(
  name: string,
  kind: SubscriptionKind,
  row: { summary: string; complexity: string },
): CommandSpec<never> {
  return defineCommand({
    ...row,
    name,
    arity: 3,
    flags: COMMON | Flag.Fast | Flag.MayReplicate,
    keys: kind === 'shard' ? shardNames(1) : [],
    channels: { first: 1, last: 1, pattern: false },
    group: 'pubsub',
    since: sinceOf(kind),
    parse: args => ({ channel: args.text(), message: args.bytes() }),
    run({ server: { pubsub, replication, cluster }, reply, db, request }, { channel, message }) {
      if (cluster === undefined) replication.published(db.index, request)
      else cluster.relay.send(kind === 'shard' ? 'shard' : 'cluster', channel, message)
      reply.integer(kind === 'shard' ? pubsub.publishToShard(channel, message) : pubsub.publish(channel, message))
    },
  })
}

/** As PUBLISH, for another command. That must have named all its effects, since this may end a replica's record. */
export function publishMessage({ server, db }: CommandContext, channel: string, text: string): void {
  const request = `*3\r\n$7\r\nPUBLISH\r\n$${channel.length}\r\n${channel}\r\n$${text.length}\r\n${text}\r\n`
  const buffer = Buffer.from(request, 'latin1')
  const message = buffer.subarray(-2 - text.length, -2)
  if (server.cluster !== undefined) server.cluster.relay.send('cluster', channel, message)
  else server.replication.published(db.index, { buffer, from: 0, to: buffer.length })
  server.pubsub.publish(channel, message)
}

function parsePattern(args: Args): string | undefined {
  if (args.remaining > 1) throw subcommandSyntax('PUBSUB', args)
  return args.remaining === 1 ? args.text() : undefined
}

function listNames({ reply, server }: CommandContext, kind: SubscriptionKind, pattern: string | undefined): void {
  const list = reply.deferArray()
  let count = 0
  for (const name of server.pubsub.names(kind)) {
    if (pattern !== undefined && !globMatch(pattern, name)) continue
    reply.latin1(name)
    count++
  }
  reply.endArray(list, count)
}

/** Pairs of a name and a number; a flat array in RESP3 too. */
function listCounts({ reply, server }: CommandContext, kind: SubscriptionKind, wanted: readonly string[]): void {
  reply.array(wanted.length * 2)
  for (const name of wanted) {
    reply.latin1(name)
    reply.integer(server.pubsub.subscriberCount(kind, name))
  }
}

const question = withDefaults({ flags: COMMON, group: 'pubsub', since: '2.8.0' })

const questions: readonly CommandSpec<never>[] = [
  question({
    name: 'pubsub|channels',
    arity: -2,
    summary: 'Channels with a subscriber.',
    complexity: 'O(N) in the number of channels',
    parse: parsePattern,
    run: (ctx, pattern) => listNames(ctx, 'channel', pattern),
  }),
  question({
    name: 'pubsub|numsub',
    arity: -2,
    summary: 'How many subscribers channels have, those by pattern not counted.',
    complexity: 'O(1) for every channel',
    parse: (args: Args) => args.texts(),
    run: (ctx, channels) => listCounts(ctx, 'channel', channels),
  }),
  question({
    name: 'pubsub|numpat',
    arity: 2,
    summary: 'How many patterns have a subscriber.',
    complexity: 'O(1)',
    run: ({ reply, server }) => reply.integer(server.pubsub.count('pattern')),
  }),
  question({
    name: 'pubsub|shardchannels',
    arity: -2,
    since: '7.0.0',
    summary: 'Shard channels with a subscriber.',
    complexity: 'O(N) in the number of shard channels',
    parse: parsePattern,
    run: (ctx, pattern) => listNames(ctx, 'shard', pattern),
  }),
  question({
    name: 'pubsub|shardnumsub',
    arity: -2,
    since: '7.0.0',
    summary: 'How many subscribers shard channels have.',
    complexity: 'O(1) for every shard channel',
    parse: (args: Args) => args.texts(),
    run: (ctx, channels) => listCounts(ctx, 'shard', channels),
  }),
]

export const pubsubCommands: readonly CommandSpec<never>[] = [
  ...subscriptions('channel', '', 'channels', 'channels'),
  ...subscriptions('pattern', 'p', 'all channels that match glob-like patterns', 'patterns'),
  ...subscriptions('shard', 's', 'shard channels', 'shard channels'),
  publishing('publish', 'channel', {
    summary: 'Sends a message to the subscribers of a channel, and says how many there were.',
    complexity: 'O(N+M): N subscribers of the channel, M patterns of all clients',
  }),
  publishing('spublish', 'shard', {
    summary: 'Sends a message to the subscribers of a shard channel, and says how many there were.',
    complexity: 'O(N) in the number of its subscribers',
  }),
  defineContainer({
    name: 'pubsub',
    group: 'pubsub',
    since: '2.8.0',
    summary: 'Who subscribed to what.',
    subcommands: questions,
    help: [
      ['CHANNELS [<pattern>]', 'Channels with a subscriber, all or those that fit the pattern.'],
      ['NUMPAT', 'How many patterns have a subscriber.'],
      ['NUMSUB [<channel> ...]', 'How many subscribers the channels have, those by pattern not counted.'],
      ['SHARDCHANNELS [<pattern>]', 'Shard channels with a subscriber, all or those that fit the pattern.'],
      ['SHARDNUMSUB [<shardchannel> ...]', 'How many subscribers the shard channels have.'],
    ],
  }),
]
