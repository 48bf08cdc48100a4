// PFADD, PFCOUNT, PFMERGE, PFDEBUG and PFSELFTEST. They store their result last, so an error changes nothing.

import { quoting, ReplyError } from '../../base/errors.js'
import type { KeyEntry } from '../../keyspace/keyspace.js'
import {
  COUNT_AT,
  countOfRegisters,
  HyperLogLog,
  HYPERLOGLOG_BYTES_MAX,
  REGISTERS,
} from '../../types/string/hyperloglog.js'
import { parseKeys } from '../keys/keys.js'
import type { Args } from '../table/args.js'
import type { CommandContext } from '../table/context.js'
import { Flag, keysAt, withDefaults } from '../table/spec.js'
import type { CommandSpec } from '../table/spec.js'
import { storeContent, stringOf } from './string-store.js'

const defineSketchCommand = withDefaults({ group: 'hyperloglog', since: '2.8.9', complexity: 'O(1)' })

function sketchOf(entry: KeyEntry | undefined): HyperLogLog {
  if (entry === undefined) return HyperLogLog.empty()
  const value = stringOf(entry)
  return new HyperLogLog(value.bytes(0, Math.min(value.length, HYPERLOGLOG_BYTES_MAX + 1)))
}

function store(ctx: CommandContext, key: string, entry: KeyEntry | undefined, { bytes }: HyperLogLog): void {
  if (entry !== undefined && stringOf(entry).length === bytes.length) stringOf(entry).overwrite(0, bytes)
  else storeContent(ctx, key, entry, bytes, true, 'raw')
  ctx.changed()
  ctx.signalModified(key)
}

function unionOf(ctx: CommandContext, keys: readonly string[]): { registers: Uint8Array; anyDense: boolean } {
  const registers = new Uint8Array(REGISTERS)
  let anyDense = false
  for (const key of keys) {
    const entry = ctx.db.findToRead(key)
    if (entry === undefined) continue
    const sketch = sketchOf(entry)
    sketch.mergeInto(registers)
    anyDense ||= sketch.isDense
  }
  return { registers, anyDense }
}

const pfadd = defineSketchCommand({
  name: 'pfadd',
  arity: -2,
  flags: Flag.Write | Flag.DenyOom | Flag.Fast,
  keys: keysAt(['RW', 'insert'], 1),
  summary: 'Adds elements to a HyperLogLog, which is created if needed.',
  complexity: 'O(1) for each element',
  parse: (args: Args) => args.key(),
  run(ctx, key) {
    const entry = ctx.db.findToWrite(key)
    const sketch = sketchOf(entry)
    const { argc, buffer, starts, lengths } = ctx.request
    let changed = entry === undefined
    for (let i = 2; i < argc; i++) {
      if (sketch.add(buffer, starts[i], starts[i] + lengths[i], ctx.settings.hllSparseMaxBytes)) changed = true
    }
    if (changed) {
      sketch.invalidateCount()
      store(ctx, key, entry, sketch)
      ctx.notify('$', 'pfadd', key)
    }
    ctx.reply.integer(Number(changed))
  },
})

/** The cache is part of the value, so it is journaled. A server that takes no writes counts anew each time. */
function cacheCount(ctx: CommandContext, entry: KeyEntry, count: bigint): void {
  const { server } = ctx
  const { isReplica, holdsExpiry } = server.replication
  if (!ctx.replaying && (isReplica || holdsExpiry || server.durability.writeFault !== undefined)) return
  const bytes = Buffer.allocUnsafe(8)
  bytes.writeBigInt64LE(count)
  ctx.reserveEffects(entry.name.length + 128)
  stringOf(entry).overwrite(COUNT_AT, bytes)
  ctx.effect('SETRANGE', entry.name, COUNT_AT, bytes)
  ctx.signalModified(entry.name)
}

const pfcount = defineSketchCommand({
  name: 'pfcount',
  arity: -2,
  flags: Flag.ReadOnly | Flag.MayReplicate,
  keys: keysAt(['RW', 'access'], 1, -1),
  summary: 'Estimates the number of distinct elements in the union of HyperLogLogs.',
  complexity: 'O(N) in the number of keys',
  parse: parseKeys,
  run(ctx, keys) {
    if (keys.length > 1) return ctx.reply.integer(countOfRegisters(unionOf(ctx, keys).registers))
    const entry = ctx.db.findToRead(keys[0])
    if (entry === undefined) return ctx.reply.integer(0)
    const sketch = sketchOf(entry)
    const cached = sketch.cachedCount
    const count = cached ?? sketch.count()
    if (cached === undefined) cacheCount(ctx, entry, count)
    ctx.reply.integer(count)
  },
})

const pfmerge = defineSketchCommand({
  name: 'pfmerge',
  arity: -2,
  flags: Flag.Write | Flag.DenyOom,
  keys: [
    ...keysAt(['RW', 'access', 'insert'], 1),
    // There may be no sources, which a range cannot express.
    { ...keysAt(['RO', 'access'], 2, -1)[0], locate: ({ argc }) => Array.from({ length: argc - 2 }, (_, i) => i + 2) },
  ],
  summary: 'Merges HyperLogLogs into the first one.',
  complexity: 'O(N) in the number of keys',
  parse: parseKeys,
  run(ctx, keys) {
    const { registers, anyDense } = unionOf(ctx, keys)
    const entry = ctx.db.findToWrite(keys[0])
    const sketch = sketchOf(entry)
    if (anyDense) sketch.makeDense()
    for (let i = 0; i < REGISTERS; i++) {
      if (registers[i] > 0) sketch.raise(i, registers[i], ctx.settings.hllSparseMaxBytes)
    }
    sketch.invalidateCount()
    const growth = sketch.bytes.length - (entry === undefined ? 0 : stringOf(entry).length)
    if (growth > 0) ctx.reserveOutput(growth)
    store(ctx, keys[0], entry, sketch)
    ctx.notify('$', 'pfadd', keys[0])
    ctx.reply.ok()
  },
})

function describeRuns(sketch: HyperLogLog): string {
  if (sketch.isDense) throw new ReplyError('ERR HLL encoding is not sparse')
  const runs: string[] = []
  sketch.eachRun((value, _first, length) => {
    runs.push(value > 0 ? `v:${value},${length}` : `${length > 64 ? 'Z' : 'z'}:${length}`)
  })
  return runs.join(' ')
}

const pfdebug = defineSketchCommand({
  name: 'pfdebug',
  arity: 3,
  flags: Flag.Write | Flag.DenyOom | Flag.Admin,
  keys: keysAt(['RW', 'access'], 2),
  summary: 'Inspects or converts a HyperLogLog: ENCODING, DECODE, GETREG or TODENSE.',
  parse: (args: Args) => ({ word: args.text(), key: args.key() }),
  run(ctx, { word, key }) {
    const entry = ctx.db.findToWrite(key)
    if (entry === undefined) throw new ReplyError('ERR The specified key does not exist')
    const sketch = sketchOf(entry)
    const wasSparse = !sketch.isDense
    const action = word.toLowerCase()
    if (action === 'encoding') return ctx.reply.status(wasSparse ? 'sparse' : 'dense')
    if (action === 'decode') return ctx.reply.latin1(describeRuns(sketch))
    if (action !== 'getreg' && action !== 'todense')
      throw new ReplyError(quoting`ERR Unknown PFDEBUG subcommand '${word}'`)
    sketch.makeDense()
    if (wasSparse) store(ctx, key, entry, sketch)
    if (action === 'todense') return ctx.reply.integer(Number(wasSparse))
    ctx.reply.array(REGISTERS)
    for (const register of sketch.mergeInto(new Uint8Array(REGISTERS))) ctx.reply.integer(register)
  },
})

const pfselftest = defineSketchCommand({
  name: 'pfselftest',
  arity: 1,
  flags: Flag.Admin,
  summary: 'Checks that both HyperLogLog encodings agree and estimate within six standard errors.',
  run(ctx) {
    const [sparse, dense] = [HyperLogLog.empty(), HyperLogLog.empty()]
    const element = Buffer.alloc(8)
    for (let added = 1; added <= 100_000; added++) {
      element.writeUInt32LE(added)
      sparse.add(element, 0, element.length, ctx.settings.hllSparseMaxBytes)
      dense.add(element, 0, element.length, 0)
      if (!Number.isInteger(Math.log10(added))) continue
      const count = dense.count()
      const errorMax = Math.ceil((6 * 1.04 * added) / Math.sqrt(REGISTERS))
      if (count !== sparse.count() || Math.abs(Number(count) - added) > errorMax) {
        throw new ReplyError(`TESTFAILED ${added} elements count as ${count} (dense) and ${sparse.count()} (sparse)`)
      }
    }
    ctx.reply.ok()
  },
})

export const hyperloglogCommands: readonly CommandSpec<never>[] = [pfadd, pfcount, pfmerge, pfdebug, pfselftest]
