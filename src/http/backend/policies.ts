// Translates policies and tenants between the API and XCFGGET, XCFGSET or XTENANTS.

import { optionsIn, policyArguments, takeOptions } from 'millrace-shared/policy-options'
import type { FieldValue, OptionTable } from 'millrace-shared/policy-options'
import type { Counters, Tenant } from '../api.js'
import { HttpError } from '../http-error.js'
import { fromName } from '../names.js'
import { mapOf } from './http-client.js'
import type { Command, HttpClient, Reply } from './http-client.js'

/** Of the group, or without one of the stream. */
export async function readPolicy<Options>(
  client: HttpClient,
  table: OptionTable<Options>,
  db: number,
  key: string,
  group?: string,
): Promise<{ policy: Options | null; counters: Counters }> {
  const command: Command = group === undefined ? ['XCFGGET', key] : ['XCFGGET', key, 'GROUP', group]
  return client.may(command) ? readOptions(client, table, db, command) : { policy: null, counters: {} }
}

/** @throws HttpError */
export async function readOptions<Options>(
  client: HttpClient,
  table: OptionTable<Options>,
  db: number,
  command: Command,
): Promise<{ policy: Options; counters: Counters }> {
  const fields = new Map(Object.entries(mapOf<Record<string, FieldValue>>(await client.run(db, command))))
  const policy = takeOptions(table, fields)
  return { policy, counters: Object.fromEntries(fields) as Counters }
}

/** @throws HttpError */
export function changeArguments<Options>(table: OptionTable<Options>, changes: Partial<Options>): (string | number)[] {
  for (const [name, { keyword }] of optionsIn(table)) {
    const value = changes[name]
    if (typeof value === 'string' && /^none$/i.test(fromName(value))) {
      throw new HttpError('bad-request', `${keyword} cannot take the name NONE.`)
    }
  }
  return policyArguments(table, changes, fromName)
}

export function tenantOf(reply: Reply): Tenant {
  const { value, waiting, 'in-flight': inFlight, weight, 'oldest-id': oldestId, ...rest } = mapOf<Counters>(reply)
  return { value, waiting, inFlight, weight, oldestId, limitedBy: rest['limited-by'] } as Tenant
}
