// The routes that change data. Each runs one ordinary command.

import { GROUP_OPTIONS, STREAM_OPTIONS, TENANT_OPTIONS } from '../../base/policy-options.js'
import { compareIds, formatId, ID_MIN, idOf, previousId } from '../../base/stream-id.js'
import type { Action, NewField } from '../api.js'
import { openGroup } from '../health/observation.js'
import { HttpError } from '../http-error.js'
import { fromName } from '../names.js'
import { notFound, readStream } from './context.js'
import type { Handlers, RequestContext } from './context.js'
import type { Command, HttpClient } from './http-client.js'
import { changeArguments } from './policies.js'

export function allowedActions({ server, client }: RequestContext, key: string, group = ''): Action[] {
  if (server.replication.isReplica && server.config.values.replicaReadOnly) return []
  const examples: Record<Action, Command> = {
    add: ['XADD', key, '*', '', ''],
    ack: ['XACK', key, group, 0],
    release: ['XNACK', key, group, 'SILENT', 'IDS', 1, 0],
    redrive: ['XREDRIVE', key, group],
    rewind: ['XGROUP', 'SETID', key, group, 0],
    trim: ['XTRIM', key, 'MAXLEN', 0],
    policy: ['XCFGSET', key],
    'limit-tenant': ['XTENANT', 'SET', key, group, '', 'PAUSE', 1],
    'purge-tenant': ['XTENANT', 'PURGE', key, group, ''],
  }
  return (Object.keys(examples) as Action[]).filter(action => client.may(examples[action]))
}

async function counting(client: HttpClient, db: number, command: Command): Promise<{ count: number }> {
  return { count: Number((await client.run(db, command))[0]) }
}

function valueOf({ value, encoding = 'utf8' }: NewField): Buffer {
  const bytes = Buffer.from(value, encoding)
  const bare = (text: string): string => text.replace(/[\s=]/g, '')
  if (encoding === 'base64' && bare(bytes.toString('base64')) !== bare(value)) {
    throw new HttpError('bad-request', 'A value is not valid base64.')
  }
  return bytes
}

export const actionHandlers = {
  async '/api/add'({ client }, { db, stream, id = '*', fields }) {
    const words = fields.flatMap(field => [fromName(field.name), valueOf(field)])
    return { id: String((await client.run(db, ['XADD', fromName(stream), id, ...words]))[0]) }
  },
  '/api/ack': ({ client }, { db, stream, group, ids }) =>
    counting(client, db, ['XACK', fromName(stream), fromName(group), ...ids]),
  '/api/release': ({ client }, { db, stream, group, ids }) =>
    counting(client, db, ['XNACK', fromName(stream), fromName(group), 'SILENT', 'IDS', ids.length, ...ids]),
  '/api/redrive': ({ client }, { db, stream, group, count }) =>
    counting(client, db, ['XREDRIVE', fromName(stream), fromName(group), ...(count ? ['COUNT', count] : [])]),
  async '/api/rewind'(ctx, { db, stream, group, toMs }) {
    const [key, name, target] = [fromName(stream), fromName(group), previousId(idOf(toMs)) ?? ID_MIN]
    const command: Command = ['XGROUP', 'SETID', key, name, formatId(target)]
    ctx.client.require(db, command)
    const position = await readStream(ctx, db, key, function* (opened) {
      return ((yield* openGroup(opened, name)) ?? notFound('group')).lastDeliveredId
    })
    if (compareIds(target, position) > 0) {
      throw new HttpError('refused', "That time is after the group's position, so unread entries could be skipped.")
    }
    await ctx.client.run(db, command)
    return { lastDeliveredId: formatId(target) }
  },
  '/api/trim'({ client }, { db, stream, maxLen, minId, ackedOnly }) {
    if ((maxLen === undefined) === (minId === undefined))
      throw new HttpError('bad-request', 'Give either maxLen or minId.')
    const limit = minId === undefined ? ['MAXLEN', maxLen!] : ['MINID', minId]
    return counting(client, db, ['XTRIM', fromName(stream), ...limit, ...(ackedOnly ? ['ACKED'] : [])])
  },
  async '/api/stream-policy'({ client }, { db, stream, policy }) {
    await client.run(db, ['XCFGSET', fromName(stream), ...changeArguments(STREAM_OPTIONS, policy)])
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
  '/api/tenant-purge': ({ client }, { db, stream, group, tenant }) =>
    counting(client, db, ['XTENANT', 'PURGE', ...[stream, group, tenant].map(fromName)]),
} satisfies Partial<Handlers>
