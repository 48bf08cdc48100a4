// CLUSTER, ASKING, READONLY and READWRITE. Outside cluster mode each says so, which clients that probe rely on.

import { hashSlot } from 'millrace-shared/hash-slot'
import { awaited } from '../../base/steps.js'
import type { Steps } from '../../base/steps.js'
import { ReplyError, replyErrors } from '../../base/errors.js'
import { writeHelp } from '../shared/help.js'
import type { Args } from '../table/args.js'
import type { Cluster } from '../table/cluster.js'
import type { CommandContext } from '../table/context.js'
import { defineCommand, Flag, thenOk } from '../table/spec.js'
import type { CommandSpec } from '../table/spec.js'
import { replyKeyCount, replyKeys } from './slot-keys.js'
import {
  replyFailureReports,
  replyInfo,
  replyLinks,
  replyNodes,
  replyReplicas,
  replyShards,
  replySlots,
  shardOf,
} from './topology-replies.js'

const NO_CLUSTER = 'ERR This instance has cluster support disabled'
const ADMIN = Flag.Admin | Flag.Stale | Flag.NoAsyncLoading
const ALWAYS = Flag.Loading | Flag.Stale
const VARYING = { tips: ['nondeterministic_output'] }
const TOPOLOGY = { ...VARYING, flags: ALWAYS, complexity: 'O(N) in the number of nodes and slot ranges' }
const ADMIN_TOPOLOGY = { ...TOPOLOGY, flags: Flag.Admin | ALWAYS }
const MODE = { flags: ALWAYS | Flag.Fast, categories: ['connection'] }

type Handler = (ctx: CommandContext, cluster: Cluster, args: Args) => Steps | void
type Details = Partial<Omit<CommandSpec, 'parse' | 'run' | 'preload'>>

function command(name: string, arity: number, summary: string, run: Handler, details?: Details): CommandSpec<never> {
  return defineCommand({
    name,
    arity,
    summary,
    flags: ALWAYS,
    group: 'cluster',
    since: '3.0.0',
    complexity: 'O(1)',
    ...details,
    parse: args => args,
    run(ctx, args) {
      if (ctx.server.cluster === undefined) throw new ReplyError(NO_CLUSTER)
      return run(ctx, ctx.server.cluster, args)
    },
  })
}

/** A subcommand that edits Redis' gossiped configuration. */
function replaced(name: string, arity: number, tool: string, details?: Details): CommandSpec<never> {
  const advice = `etcd holds the configuration; use 'millrace cluster ${tool}'`
  const refuse = (): never => {
    throw new ReplyError(`ERR CLUSTER ${name.toUpperCase()} is not supported: ${advice}`)
  }
  return command(`cluster|${name}`, arity, `Returns an error: ${advice}.`, refuse, { flags: ADMIN, ...details })
}

function* failover({ reply }: CommandContext, cluster: Cluster, args: Args): Steps {
  const force = args.take('FORCE') || args.take('TAKEOVER')
  args.end()
  yield* awaited(cluster.failover(force))
  reply.ok()
}

function* evidence({ reply }: CommandContext, cluster: Cluster, args: Args): Steps {
  const forgets = args.take('FORGET')
  args.end()
  if (!forgets) return reply.bulk(Buffer.from(JSON.stringify(cluster.account())))
  yield* awaited(cluster.forgetEvidence())
  reply.ok()
}

function receive({ server: { pubsub }, reply }: CommandContext, { relay }: Cluster, args: Args): void {
  if (args.take('CLUSTER')) reply.integer(pubsub.publish(args.text(), args.bytes()))
  else if (args.take('SHARD')) reply.integer(pubsub.publishToShard(args.text(), args.bytes()))
  else throw new ReplyError(replyErrors.syntax)
  relay.stats.received++
}

function setReplicaReads(allowed: boolean): Handler {
  return thenOk(({ session }) => (session.readsFromReplica = allowed))
}

const keySlot: Handler = ({ reply }, _, args) => reply.integer(hashSlot(args.text()))
const myShardId: Handler = ({ reply }, cluster) => reply.latin1(shardOf(cluster.shards(), cluster.myId).id)

const SUPPORTED = [
  command(
    'cluster|count-failure-reports',
    3,
    "1 if a node's etcd lease has expired, otherwise 0.",
    replyFailureReports,
    ADMIN_TOPOLOGY,
  ),
  command('cluster|countkeysinslot', 3, 'The number of keys in a slot.', replyKeyCount, { flags: Flag.Stale }),
  command('cluster|evidence', -2, 'For `millrace cluster`: what this node knows of its shard and data.', evidence, {
    ...VARYING,
    flags: ADMIN | Flag.NoScript,
    since: '8.8.0',
    syntax: '[FORGET]',
  }),
  command('cluster|failover', -2, 'Makes this in-sync replica the primary of its shard.', failover, { flags: ADMIN }),
  command('cluster|getkeysinslot', 4, 'Names of keys in a slot.', replyKeys, {
    ...VARYING,
    flags: Flag.Stale,
    complexity: 'O(N) in the number of keys returned',
  }),
  command('cluster|info', 2, 'The state of the cluster and of this node.', replyInfo, TOPOLOGY),
  command('cluster|keyslot', 3, 'The slot of a key.', keySlot),
  command('cluster|links', 2, 'The outgoing pub/sub links.', replyLinks, { ...TOPOLOGY, since: '7.0.0' }),
  command('cluster|myid', 2, "This node's ID.", ({ reply }, { myId }) => reply.latin1(myId)),
  command('cluster|myshardid', 2, "The ID of this node's shard.", myShardId, { ...TOPOLOGY, since: '7.2.0' }),
  command('cluster|nodes', 2, 'The nodes with their roles and slots, one per line.', replyNodes, TOPOLOGY),
  command('cluster|relay', 5, "Sent by other nodes: delivers a message to this node's subscribers.", receive, {
    flags: Flag.Admin | Flag.NoScript | Flag.AllowBusy | ALWAYS,
    channels: { first: 3, last: 3, pattern: false },
    syntax: '<CLUSTER | SHARD> channel message',
  }),
  command('cluster|replicas', 3, 'The replicas of a primary.', replyReplicas, { ...ADMIN_TOPOLOGY, since: '5.0.0' }),
  command('cluster|shards', 2, 'The shards with their slots and nodes.', replyShards, { ...TOPOLOGY, since: '7.0.0' }),
  command('cluster|slaves', 3, 'The same as CLUSTER REPLICAS.', replyReplicas, ADMIN_TOPOLOGY),
  command('cluster|slots', 2, 'The slot ranges with their nodes.', replySlots, TOPOLOGY),
]

function help({ reply }: CommandContext): void {
  const entries = SUPPORTED.map(({ name, summary }) => [name.split('|')[1].toUpperCase(), summary] as const)
  writeHelp(reply, 'cluster', entries)
}

const subcommands = [
  ...SUPPORTED,
  command('cluster|help', 2, 'Explains the subcommands of CLUSTER.', help, { since: '5.0.0' }),
  replaced('addslots', -3, 'create'),
  replaced('addslotsrange', -4, 'create', { since: '7.0.0' }),
  replaced('bumpepoch', 2, 'failover', VARYING),
  replaced('delslots', -3, 'rebalance'),
  replaced('delslotsrange', -4, 'rebalance', { since: '7.0.0' }),
  replaced('flushslots', 2, 'remove'),
  replaced('forget', 3, 'remove'),
  replaced('meet', -4, 'add'),
  replaced('replicate', 3, 'add'),
  replaced('reset', -2, 'remove', { flags: Flag.Admin | Flag.NoScript | Flag.Stale }),
  replaced('saveconfig', 2, 'status'),
  replaced('set-config-epoch', 3, 'create'),
  replaced('setslot', -4, 'rebalance'),
]

export const clusterCommands: readonly CommandSpec<never>[] = [
  command('cluster', -2, 'Slots, shards and nodes in cluster mode.', help, { flags: 0, subcommands }),
  command('asking', 1, 'Has no effect: slots move as a whole, without ASK redirections.', ({ reply }) => reply.ok(), {
    ...MODE,
    flags: Flag.Fast,
  }),
  command('readonly', 1, 'Lets the connection read from a cluster replica.', setReplicaReads(true), MODE),
  command('readwrite', 1, 'Reverts READONLY.', setReplicaReads(false), MODE),
]
