// SAVE, BGSAVE, BGREWRITEAOF, SCRUB, VACUUM, LASTSAVE, WAIT, WAITAOF: what is on the device, and making it so. A
// checkpoint takes the place of Redis' dump and of its rewritten append-only file.

import { awaited } from '../../base/steps.js'
import type { Steps } from '../../base/steps.js'
import { ReplyError } from '../../base/errors.js'
import { queuesOf } from '../queue/queues-of.js'
import { takeTimeoutMs } from '../stream/read/options.js'
import type { CommandContext } from '../table/context.js'
import type { WaitRequest } from '../table/replication.js'
import type { Server } from '../table/server.js'
import { defineKeyCommand, defineServerCommand, Flag } from '../table/spec.js'
import type { CommandSpec } from '../table/spec.js'

const ADMIN = Flag.Admin | Flag.NoScript | Flag.NoAsyncLoading

/** A checkpoint that holds everything executed until now: a running one may have been cut earlier. */
async function checkpointOfNow({ durability }: Server): Promise<void> {
  if (durability.checkpoints.running) await durability.checkpoint()
  await durability.checkpoint()
}

/** Answers OK when `work` is done. A failure is answered as an error that begins with `prefix`. */
export function* answerWhenDone({ reply }: CommandContext, work: Promise<void>, prefix = 'ERR'): Steps {
  yield* awaited(
    work.catch((error: unknown) => {
      throw new ReplyError(`${prefix} ${error instanceof Error ? error.message : String(error)}`)
    }),
  )
  reply.ok()
}

/** Starts a checkpoint that nobody waits for; its failure shows in INFO. */
function startCheckpoint(server: Server): void {
  checkpointOfNow(server).catch(() => undefined)
}

const NOT_ON_REPLICAS = 'cannot be used with replica instances. Writes to a replica are local and are not propagated.'

function wait(ctx: CommandContext, request: WaitRequest): void {
  const { replication } = ctx.server
  const name = request.local === undefined ? 'WAIT' : 'WAITAOF'
  if (replication.isReplica) throw new ReplyError(`ERR ${name} ${NOT_ON_REPLICAS}`)
  replication.wait(ctx, request)
}

export const durabilityCommands: readonly CommandSpec<never>[] = [
  defineServerCommand({
    name: 'save',
    arity: 1,
    flags: ADMIN | Flag.NoMulti,
    summary: 'Writes a checkpoint and waits for it, without blocking other clients.',
    complexity: 'O(N) in the number of changed pages',
    run: ctx => answerWhenDone(ctx, checkpointOfNow(ctx.server)),
  }),
  defineServerCommand({
    name: 'bgsave',
    arity: -1,
    flags: ADMIN,
    summary: 'Starts a checkpoint and returns at once.',
    parse(args) {
      const schedule = args.take('SCHEDULE')
      args.end()
      return schedule
    },
    run({ reply, server }, schedule) {
      const running = server.durability.checkpoints.running
      if (running && !schedule) throw new ReplyError('ERR Background save already in progress')
      startCheckpoint(server)
      reply.status(running ? 'Background saving scheduled' : 'Background saving started')
    },
  }),
  defineServerCommand({
    name: 'bgrewriteaof',
    arity: 1,
    flags: ADMIN,
    summary: 'Starts a checkpoint, after which the older journal segments are deleted.',
    run({ reply, server }) {
      startCheckpoint(server)
      reply.status('Background append only file rewriting started')
    },
  }),
  defineServerCommand({
    name: 'scrub',
    arity: 1,
    flags: ADMIN | Flag.Stale,
    since: '7.0.0',
    summary: 'Starts a fast background check of the store for corruption. INFO storage shows the result.',
    run({ reply, server }) {
      server.integrity?.requestScrub()
      reply.status('Background scrub started')
    },
  }),
  defineServerCommand({
    name: 'vacuum',
    arity: 1,
    flags: ADMIN | Flag.NoMulti | Flag.Stale,
    since: '7.0.0',
    summary: 'Erases all removed keys and values from the files of this server, without blocking other clients.',
    complexity: 'O(N) reads in the size of the store, and O(M) writes in the amount of removed data',
    tips: ['request_policy:all_nodes', 'response_policy:all_succeeded'],
    run(ctx) {
      if (ctx.server.vacuum === undefined) throw new ReplyError('ERR This server has no data directory')
      return answerWhenDone(ctx, ctx.server.vacuum.request())
    },
  }),
  defineServerCommand({
    name: 'retention',
    arity: 2,
    flags: ADMIN,
    since: '7.0.0',
    syntax: 'RESUME',
    summary: 'Lets retention go on, which `millrace restore` has paused. Replicas follow their primary.',
    tips: ['request_policy:all_shards', 'response_policy:all_succeeded'],
    run({ keyspace, reply, request, server }) {
      if (request.text(1).toUpperCase() !== 'RESUME') throw new ReplyError('ERR syntax error')
      if (server.replication.isReplica) throw new ReplyError('ERR A replica follows its primary; send RETENTION there')
      queuesOf(keyspace).retentionPause?.set(false)
      reply.ok()
    },
  }),
  defineServerCommand({
    name: 'lastsave',
    arity: 1,
    flags: Flag.Loading | Flag.Stale | Flag.Fast,
    categories: ['admin', 'dangerous'],
    summary: 'Unix time of the last checkpoint.',
    tips: ['nondeterministic_output'],
    run: ({ reply, server }) => reply.integer(Math.floor(server.durability.checkpoints.lastMs / 1000)),
  }),
  defineKeyCommand({
    name: 'wait',
    arity: 3,
    flags: Flag.Blocking,
    categories: ['connection'],
    since: '3.0.0',
    summary: 'Waits until a number of replicas have journaled everything executed before.',
    tips: ['request_policy:all_shards', 'response_policy:agg_min'],
    parse: args => ({ replicas: args.integer(), timeoutMs: takeTimeoutMs(args) }),
    run: wait,
  }),
  defineKeyCommand({
    name: 'waitaof',
    arity: 4,
    flags: Flag.Blocking,
    categories: ['connection'],
    since: '7.2.0',
    summary: 'Waits until everything executed before is on the device: the count of local copies, then of replicas.',
    tips: ['request_policy:all_shards', 'response_policy:agg_min'],
    parse(args): WaitRequest {
      const local = args.integer()
      if (local < 0 || local > 1) throw new ReplyError('ERR value is out of range, value must between 0 and 1')
      const replicas = args.integerIn(0, Infinity, 'ERR value is out of range, must be positive')
      return { local, replicas, timeoutMs: takeTimeoutMs(args) }
    },
    run: wait,
  }),
]
