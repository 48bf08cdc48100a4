// Which actions a user may take, and the routes that change data with one ordinary command.

import { GROUP_OPTIONS, PREFIX_OPTIONS, STREAM_OPTIONS, TENANT_OPTIONS } from 'millrace-shared/policy-options'
import { formatId, ID_MIN, isZeroId, previousId } from '../../base/stream-id.js'
import type { StreamValue } from '../../types/stream/stream-api.js'
import type { Action, Name, NewField, PrefixAction } from '../api.js'
import { isMailboxStream } from '../health/mailbox-shards.js'
import { HttpError } from '../http-error.js'
import { isTimeId } from '../id-times.js'
import { fromName } from '../names.js'
import type { Handlers, RequestContext } from './context.js'
import { mapOf } from './http-client.js'
import type { Command, HttpClient } from './http-client.js'
import { idFrom } from './paging.js'
import { changeArguments } from './policies.js'

function permitted<A extends Action>({ server, client }: RequestContext, examples: Record<A, Command>): A[] {
  if (server.replication.isReplica && server.config.values.replicaReadOnly) return []
  return (Object.keys(examples) as A[]).filter(action => client.may(examples[action]))
}

export function allowedActions(ctx: RequestContext, key: string, group = ''): Action[] {
  return permitted<Exclude<Action, PrefixAction | 'prefix-policy'>>(ctx, {
    add: ['XADD', key, '*', '', ''],
    ack: ['XACK', key, group, 0],
    release: ['XNACK', key, group, 'SILENT', 'IDS', 1, 0],
    'hand-over': ['XCLAIM', key, group, '', 0, 0],
    redrive: ['XREDRIVE', key, group],
    rewind: ['XGROUP', 'SETID', key, group, 0],
    trim: ['XTRIM', key, 'MAXLEN', 0],
    policy: ['XCFGSET', key],
    'limit-tenant': ['XTENANT', 'SET', key, group, '', 'PAUSE', 1],
    'purge-tenant': ['XTENANT', 'PURGE', key, group, ''],
    'delete-letter': ['XDELLETTERS', key, group, 'LETTERS', 1, 0],
    retry: ['XJOBRETRY', key, 0, 'STATE', 'dead'],
    promote: ['XJOBPROMOTE', key, 0, 'STATE', 'scheduled'],
    remove: ['XJOBREMOVE', key, 0, 'STATE', 'dead'],
    cancel: ['XJOBCANCEL', key, 0],
  })
}

export function allowedOnPrefix(ctx: RequestContext, prefix: string): Action[] {
  return permitted(ctx, { 'prefix-policy': ['XPREFIXSET', prefix] })
}

export function allowedUnderPrefix(ctx: RequestContext, prefix: string, group: string): Action[] {
  const own = permitted<PrefixAction>(ctx, {
    'redrive-prefix': ['XREDRIVEPREFIX', prefix, group],
    'prefix-group-policy': ['XPREFIXSET', prefix, 'GROUP', group, 'PAUSE', 1],
    'move-prefix': ['XPREFIXSETID', prefix, group, 0],
    'destroy-prefix': ['XPREFIXDEL', prefix, 'GROUP', group, 'DESTROY'],
  })
  return [...allowedActions(ctx, prefix, group), ...own]
}

/** @throws HttpError */
export function refuseMailboxStream(key: string): void {
  if (!isMailboxStream(key)) return
  throw new HttpError('refused', 'This stream belongs to a mailbox. Only the library can make this change safely.')
}

function selectionOf(input: { count?: number; tenant?: Name; letters?: readonly string[] }): (string | number)[] {
  const { count, tenant, letters } = input
  return [
    ...(count === undefined ? [] : ['COUNT', count]),
    ...(tenant === undefined ? [] : ['TENANT', fromName(tenant)]),
    ...(letters === undefined ? [] : ['LETTERS', letters.length, ...letters]),
  ]
}

async function counting(client: HttpClient, db: number, command: Command): Promise<{ count: number }> {
  return { count: await client.count(db, command) }
}

/** The position of a group that is to read `from` next. @throws HttpError */
function readUpTo(from: string): string {
  return from === '$' ? from : formatId(previousId(idFrom(from)) ?? ID_MIN)
}

function valueOf({ value, encoding = 'utf8' }: NewField): Buffer {
  const bytes = Buffer.from(value, encoding)
  const bare = (text: string): string => text.replace(/[\s=]/g, '')
  if (encoding === 'base64' && bare(bytes.toString('base64')) !== bare(value)) {
    throw new HttpError('bad-request', 'A value is not valid base64.')
  }
  return bytes
}

/** A generated ID would be above all that the stream's producer is going to use. @throws HttpError */
function refuseGeneratedId({ client, reader }: RequestContext, db: number, key: string): void {
  client.require(db, ['XADD', key, '*', '', ''])
  const lastId = reader.peek(db, key, 'stream', (stream: StreamValue) => stream.lastId)
  if (lastId === undefined || isZeroId(lastId) || isTimeId(formatId(lastId))) return
  throw new HttpError('refused', `The IDs of this stream are not times. Give an ID above ${formatId(lastId)}.`)
}

export const actionHandlers = {
  async '/api/add'(ctx, { db, stream, id = '*', fields }) {
    const { client } = ctx
    refuseMailboxStream(fromName(stream))
    const words = fields.flatMap(field => [fromName(field.name), valueOf(field)])
    if (id === '*') refuseGeneratedId(ctx, db, fromName(stream))
    return { id: String((await client.run(db, ['XADD', fromName(stream), id, ...words]))[0]) }
  },
  '/api/ack': ({ client }, { db, stream, group, ids }) =>
    counting(client, db, ['XACK', fromName(stream), fromName(group), ...ids]),
  '/api/redrive': ({ client }, { db, stream, group, ...selection }) =>
    counting(client, db, ['XREDRIVE', fromName(stream), fromName(group), ...selectionOf(selection)]),
  '/api/delete-letters': ({ client }, { db, stream, group, letters }) =>
    counting(client, db, ['XDELLETTERS', fromName(stream), fromName(group), ...selectionOf({ letters })]),
  '/api/prefix-redrive': ({ client }, { db, prefix, group, ...selection }) =>
    counting(client, db, ['XREDRIVEPREFIX', fromName(prefix), fromName(group), ...selectionOf(selection)]),
  async '/api/prefix-add-group'({ client }, { db, prefix, group, from }) {
    const command = ['XPREFIXSET', fromName(prefix), 'GROUP', fromName(group), 'START', readUpTo(from)] as const
    client.require(db, command)
    // The command would leave that group where it is.
    const { groups } = mapOf<{ groups: Name[] }>(await client.run(db, ['XPREFIXGET', fromName(prefix)]))
    if (groups.some(name => fromName(name) === fromName(group)))
      throw new HttpError('refused', 'The prefix has this group already.')
    await client.run(db, command)
    return {}
  },
  async '/api/prefix-move'({ client }, { db, prefix, group, from }) {
    await client.run(db, ['XPREFIXSETID', fromName(prefix), fromName(group), readUpTo(from)])
    return {}
  },
  async '/api/prefix-destroy'({ client }, { db, prefix, group }) {
    const names = [fromName(prefix), 'GROUP', fromName(group)]
    // For an unknown group, XPREFIXDEL would destroy the streams' own groups of that name.
    await client.run(db, ['XPREFIXGET', ...names])
    await client.run(db, ['XPREFIXDEL', ...names, 'DESTROY'])
    return {}
  },
  async '/api/prefix-group-policy'({ client }, { db, prefix, group, policy }) {
    const names = [fromName(prefix), 'GROUP', fromName(group)]
    // XPREFIXGET fails for an unknown group, which XPREFIXSET would create.
    await client.run(db, ['XPREFIXGET', ...names])
    await client.run(db, ['XPREFIXSET', ...names, ...changeArguments(GROUP_OPTIONS, policy)])
    return {}
  },
  async '/api/stream-policy'({ client }, { db, stream, policy }) {
    const limits = [policy.maxLen, policy.maxBytes, policy.maxAgeMs, policy.idleTtlMs, policy.groupTtlMs]
    if (limits.some(limit => typeof limit === 'number')) refuseMailboxStream(fromName(stream))
    await client.run(db, ['XCFGSET', fromName(stream), ...changeArguments(STREAM_OPTIONS, policy)])
    return {}
  },
  async '/api/prefix-policy'({ client }, { db, prefix, policy }) {
    // XPREFIXGET fails for an unknown prefix, which XPREFIXSET would create.
    await client.run(db, ['XPREFIXGET', fromName(prefix)])
    await client.run(db, ['XPREFIXSET', fromName(prefix), ...changeArguments(PREFIX_OPTIONS, policy)])
    return {}
  },
  async '/api/group-policy'({ client }, { db, stream, group, policy }) {
    const changes = changeArguments(GROUP_OPTIONS, policy)
    await client.run(db, ['XCFGSET', fromName(stream), 'GROUP', fromName(group), ...changes])
    return {}
  },
  async '/api/tenant-limits'({ client }, { db, stream, group, tenant, limits }) {
    const names = [stream, group, tenant].map(fromName)
    await client.run(db, ['XTENANT', 'SET', ...names, ...changeArguments(TENANT_OPTIONS, limits)])
    return {}
  },
} satisfies Partial<Handlers>
