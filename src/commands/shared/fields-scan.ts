// What SSCAN, HSCAN and ZSCAN share. Their cursors are places in the order of hashes: no state is kept between calls.

import { globMatch } from '../../base/glob.js'
import type { Args } from '../table/args.js'
import type { CommandContext } from '../table/context.js'
import type { ReplyError } from '../../base/errors.js'
import { WorkingMemory, STRING_BYTES } from '../../base/working-memory.js'
import { parseCursor, parseScanOptions } from '../keys/scan.js'
import type { ScanOptions } from '../keys/scan.js'
import { tryParse, unwrap } from '../stream/arguments.js'
import { scanStep } from './scan-step.js'
import type { Scanned } from './scan-step.js'
import { replyContent } from '../string/string-store.js'

export interface FieldsScan {
  readonly key: string
  readonly cursor: number
  /** Redis looks at the key before it complains about these. */
  readonly options: ScanOptions | ReplyError
}

export function parseFieldsScan(args: Args, own?: 'NOVALUES'): FieldsScan {
  const key = args.key()
  const cursor = Number(parseCursor(args.text()))
  return { key, cursor, options: tryParse(args, a => parseScanOptions(a, own)) }
}

/**
 * @param value undefined when there is no such key
 * @param hasValues false for a set
 * @param isCompact see scanStep()
 */
export function replyScan(
  ctx: CommandContext,
  value: Scanned<string | Buffer> | undefined,
  scan: FieldsScan,
  hasValues: boolean,
  isCompact: (names: readonly string[]) => boolean,
): void {
  const { reply } = ctx
  reply.array(2)
  if (value === undefined) {
    reply.latin1('0')
    reply.array(0)
    return
  }
  const { count, pattern, fieldsOnly } = unwrap(scan.options)
  const withValues = hasValues && !fieldsOnly
  const fields: string[] = []
  const values: (string | Buffer)[] = []
  const budget = new WorkingMemory()
  const next = scanStep(value, scan.cursor, count, isCompact, (field, content) => {
    if (pattern !== undefined && !globMatch(pattern, field)) return
    budget.charge(STRING_BYTES + field.length + (withValues ? 3 * STRING_BYTES + content.length : 0))
    fields.push(field)
    if (withValues) values.push(content)
  })
  reply.latin1(String(next))
  reply.array(fields.length + values.length)
  for (let i = 0; i < fields.length; i++) {
    reply.latin1(fields[i])
    if (withValues) replyContent(reply, values[i])
  }
}
