// JSON schemas of the routes' inputs. An unknown property is an error.

import type { FastifySchemaValidationError } from 'fastify'
import { JOB_STATES } from 'millrace-shared/job-limits'
import {
  GROUP_OPTIONS,
  optionsIn,
  PREFIX_OPTIONS,
  STREAM_OPTIONS,
  TENANT_OPTIONS,
} from 'millrace-shared/policy-options'
import type { OptionKind, OptionTable } from 'millrace-shared/policy-options'
import type { GetRoutes, PostRoutes } from '../api.js'
import { NAME_BYTES_MAX } from '../names.js'

type Schema = Readonly<Record<string, unknown>>
type Properties = Readonly<Record<string, Schema>>

function object(required: Properties = {}, optional: Properties = {}): Schema {
  const properties = { ...required, ...optional }
  return { type: 'object', properties, required: Object.keys(required), additionalProperties: false }
}

function integer(minimum: number, maximum: number = Number.MAX_SAFE_INTEGER): Schema {
  return { type: 'integer', minimum, maximum }
}

function list(items: Schema, maxItems = 1000): Schema {
  return { type: 'array', items, minItems: 1, maxItems }
}

const text = { type: 'string' }
const flag = { type: 'boolean' }
const whole = integer(0)
const name = { ...text, maxLength: 4 * NAME_BYTES_MAX }
const id = { ...text, pattern: '^\\d{1,20}(-\\d{1,20})?$' }
const position = { anyOf: [id, { const: '$' }] }
const newId = { ...text, pattern: '^[\\d*-]{1,41}$' }
const stream = { db: whole, stream: name }
const group = { ...stream, group: name }
const tenant = { ...group, tenant: name }
const prefixGroup = { db: whole, prefix: name, group: name }
const fieldSearch = { field: name, pointer: name, value: name, contains: name }
const selection = { ...fieldSearch, order: { enum: ['asc', 'desc'] }, from: id, to: id }
const jobs = { ...stream, state: { enum: JOB_STATES } }
const jobFilter = { tenant: name, name, error: name, cause: name, since: whole, until: whole }
const change = { enum: ['retry', 'promote', 'remove'] }
const deliveries = list(object({ id, consumer: { ...name, nullable: true }, deliveries: { type: 'number' } }), 200)
const trim = { maxLen: whole, minId: id, ackedOnly: flag }
const runs = list({ ...list(id, 2), minItems: 2 }, 10_000)
const drop = { enum: ['acked', 'any'] }
const rewind = object({ ...group, from: id })
const bound = object({ lastId: id, atMs: whole, withDelayed: flag, retries: { ...list(id, 10_000), minItems: 0 } })
const longCursor = { ...text, maxLength: 4 * NAME_BYTES_MAX + 64 }
const scan = { ...text, pattern: '^\\d{1,10}(,\\d{1,10}){0,99}$' }
const paging = { cursor: id, count: integer(1, 200) }

const OPTION_SCHEMAS: Record<OptionKind, Schema> = {
  count: whole,
  size: whole,
  duration: whole,
  name,
  choice: name,
  range: object({ minMs: whole, maxMs: whole }),
  rate: object({ count: whole, periodMs: whole }),
  filter: object({ field: name, values: list(name) }),
  weights: {
    type: 'object',
    propertyNames: name,
    additionalProperties: { ...whole, nullable: true },
    minProperties: 1,
    maxProperties: 1000,
  },
}

function policy<Options>(table: OptionTable<Options>): Schema {
  const nullable = optionsIn(table).map(([option, { kind }]) => [option, { ...OPTION_SCHEMAS[kind], nullable: true }])
  return { ...object({}, Object.fromEntries(nullable)), minProperties: 1 }
}

export const METRICS_SCHEMA: Schema = object({}, { stream: list(name, 16) })
export const DOWNLOAD_SCHEMA: Schema = object(stream, selection)

export const GET_SCHEMAS: Record<keyof GetRoutes, Schema> = {
  '/api/session': object(),
  '/api/overview': object({}, { sinceMs: { type: 'number' }, shard: whole }),
  '/api/cluster': object(),
  '/api/groups': object({}, { count: integer(1, 1000), queues: flag, by: { enum: ['lag', 'age'] } }),
  '/api/mailboxes': object({}, { count: integer(1, 1000) }),
  '/api/prefixes': object({}, { count: integer(1, 1000) }),
  '/api/prefix': object({ db: whole, prefix: name }, { group: name }),
  '/api/streams': object({ db: whole }, { ...paging, cursor: longCursor, search: name, scan }),
  '/api/sizes': object({ db: whole }, { prefix: name }),
  '/api/stream': object(stream),
  '/api/entries': object(stream, { ...paging, ...selection }),
  '/api/entry': object({ ...stream, id }),
  '/api/jobs': object({ job: name }, { ...paging, cursor: { ...text, pattern: '^\\d{1,14}$' } }),
  '/api/job': object({ ...stream, job: name }),
  '/api/queue': object(stream),
  '/api/queue-history': object(stream),
  '/api/queue-cursor': object(jobs),
  '/api/queue-jobs': object(jobs, { ...jobFilter, ...paging, cursor: name }),
  '/api/queue-tally': object(jobs, { ...jobFilter, cursor: name }),
  '/api/queue-span': object(jobs, { ...jobFilter, cursor: name, change }),
  '/api/trim-preview': object(stream, trim),
  '/api/retention-preview': object(stream, { maxLen: whole, maxBytes: whole, maxAgeMs: whole, drop }),
  '/api/rewind-preview': rewind,
  '/api/tenant-purge-preview': object(tenant, { retries: flag }),
  '/api/scheduled': object(stream, paging),
  '/api/schedules': object(stream, { ...paging, cursor: name, from: name }),
  '/api/group': object(group),
  '/api/tenants': object(group, { by: { enum: ['size', 'age'] }, count: integer(1, 100) }),
  '/api/tenant': object(tenant),
  '/api/pending': object(group, { ...paging, consumer: name, minIdleMs: whole, from: id, trimmedOnly: flag }),
  '/api/dead-letters': object(group, { ...paging, ...fieldSearch }),
  '/api/prefix-letters': object(prefixGroup, {
    ...paging,
    ...fieldSearch,
    cursor: longCursor,
  }),
}

export const POST_SCHEMAS: Record<keyof PostRoutes, Schema> = {
  '/api/login': object({ user: name, password: name }),
  '/api/logout': object(),
  '/api/add': object(
    { ...stream, fields: list(object({ name, value: text }, { encoding: { enum: ['utf8', 'base64'] } })) },
    { id: newId },
  ),
  '/api/ack': object({ ...group, ids: list(id) }),
  '/api/release': object({ ...group, entries: deliveries }),
  '/api/hand-over': object({ ...group, to: name, entries: deliveries }),
  '/api/redrive': object(group, { count: integer(1), tenant: name, letters: list(id) }),
  '/api/delete-letters': object({ ...group, letters: list(id) }),
  '/api/change-matching': object({ ...jobs, change, cursor: name }, jobFilter),
  '/api/change-jobs': object({ ...jobs, change, jobs: list(object({ job: name, atMs: whole }), 200) }),
  '/api/cancel-job': object({ ...stream, job: name }),
  '/api/prefix-redrive': object(prefixGroup, { count: integer(1), tenant: name }),
  '/api/prefix-add-group': object({ ...prefixGroup, from: position }),
  '/api/prefix-group-policy': object({ ...prefixGroup, policy: policy(GROUP_OPTIONS) }),
  '/api/prefix-move': object({ ...prefixGroup, from: position }),
  '/api/prefix-destroy': object(prefixGroup),
  '/api/rewind': rewind,
  '/api/trim': object(stream, { ...trim, runs }),
  '/api/stream-policy': object({ ...stream, policy: policy(STREAM_OPTIONS) }),
  '/api/prefix-policy': object({ db: whole, prefix: name, policy: policy(PREFIX_OPTIONS) }),
  '/api/group-policy': object({ ...group, policy: policy(GROUP_OPTIONS) }),
  '/api/tenant-limits': object({ ...tenant, limits: policy(TENANT_OPTIONS) }),
  '/api/tenant-purge': object({ ...tenant, bound }),
}

/** In a user's words, since links and forms lead to it. */
export function inputError([{ instancePath, keyword, params, message }]: FastifySchemaValidationError[]): Error {
  const field = instancePath === '' ? 'The request' : `The value of '${instancePath.slice(1)}'`
  if (keyword !== 'pattern') return new Error(`${field} ${message}.`)
  const isId = [id.pattern, newId.pattern].includes(params.pattern as string)
  return new Error(isId ? 'That is not a valid ID. An ID looks like 1700000000000-0.' : `${field} is not valid.`)
}

/**
 * Gives query parameters the types of their schema. The validator's own coercion is off, because it also applies to
 * bodies, where it would turn `maxLen: null` into 0.
 */
export function convertQuery(query: Record<string, unknown>, schema: Schema): void {
  for (const [parameter, { type }] of Object.entries(schema.properties as Properties)) {
    const value = query[parameter]
    if (typeof value !== 'string' || type === 'string') continue
    if (type === 'array') query[parameter] = [value]
    else if (/^(true|false|(0|[1-9]\d*)(\.\d+)?)$/.test(value)) query[parameter] = JSON.parse(value)
  }
}
