// The cases of the NVMe benchmark. Each has a fresh server, and throws if a count of entries is wrong.

import { restartFigures } from '../commands/restart.js'
import { gatewayFollowed, PENDING_STEP, takeOver } from '../consumers/cases.js'
import { Client } from '../harness/client.js'
import type { Figures } from '../harness/figures.js'
import { check, metered, payload, saturate, scaled } from '../harness/load-generator.js'
import type { Context } from '../harness/load-generator.js'
import { formatBytes, formatNumber } from '../harness/output.js'
import { fromEmpty } from '../harness/passes.js'
import { measureQueueLibrary } from '../libraries/queue.js'
import { measureMailboxService } from '../mailbox/service.js'
import { WORKLOADS } from '../workloads/workloads.js'
import type { Limits } from './limits.js'
import { logBytesOf, measureLog, measurePointReads } from './logs.js'
import type { LogShape } from './logs.js'

export interface Column {
  readonly figure: string
  readonly title: string
  readonly isMoreBetter?: boolean
  /** How the verdict names this figure. Without a topic, it is left out of the verdict. */
  readonly topic?: string
  /** The factor within which two values are level, if that is not the usual one. */
  readonly noise?: number
}

export interface Case {
  readonly title: string
  /** States the sizes that `run` uses at this scale. */
  describe(scale: number): string
  readonly columns: readonly Column[]
  readonly isSynced?: boolean
  /** Why Kvrocks does not run the case. */
  readonly notOnKvrocks?: string
  /** What Redis holds in memory in a full run. */
  readonly dataBytes?: number
  /** For a case that the device bounds: the limit, and the share of that limit which the figures reach. */
  readonly bound?: { readonly limit: string; shareOf(figures: Figures, limits: Limits): number }
  run(context: Context): Promise<Figures>
}

const GB = 1e9
const ENTRY_BYTES = 1000
const POINT_LOG: LogShape = { entryBytes: ENTRY_BYTES, streams: 8, bytes: 2 * GB }
const SYNCED_SECONDS = 15
const SYNCED_ENTRIES_MAX = 2_000_000
const QUEUE_MESSAGES = 5000
const PENDING_ENTRIES = 2_000_000
const RESTART_ENTRIES = 5_000_000
const RESTART_STREAMS = 1000
const MAILBOX_SECONDS = 60
/** For how long the workloads of other benchmarks run at a scale of 1. */
const FULL_SECONDS = { queue: 20, gateway: 10 }
/** A p99 can vary threefold between runs. */
const P99_NOISE = 3

const count = (value: number): string => value.toLocaleString('en')
const time = (seconds: number): string => `${formatNumber(seconds)} s`
const pendingAt = (scale: number): number => PENDING_STEP * Math.ceil((PENDING_ENTRIES * scale) / PENDING_STEP)
const restartEntriesAt = (scale: number): number =>
  RESTART_STREAMS * Math.ceil((RESTART_ENTRIES * scale) / RESTART_STREAMS)
const queueShareAt = (scale: number): number => Math.min(1, 10 * scale)
const queueMessagesAt = (scale: number): number => Math.ceil(QUEUE_MESSAGES * queueShareAt(scale))

const rate = (title: string, topic?: string): Column => ({ figure: 'perS', title, isMoreBetter: true, topic })
const CPU: Column = { figure: 'cpuUs', title: 'Server CPU for each, µs' }
const P99: Column = { figure: 'p99Ms', title: 'p99, ms', noise: P99_NOISE }
const OTHERS_P99: Column = { figure: 'p99Ms', title: "Another client's p99, ms" }
const PASSES = 'A fresh figure is from the first pass in a process, and the others from the later passes.'
const NO_TRIM = 'Kvrocks lacks XADD with MAXLEN ~.'
const NO_LIBRARY = 'The library does not support Kvrocks.'

const add = (client: Client, i: number): Promise<unknown> => client.call('XADD', 'q', '*', 'b', payload(i, ENTRY_BYTES))

async function counted({ peer }: Context, figures: Figures): Promise<Figures> {
  check('XLEN', await (await Client.connect(peer.port)).call('XLEN', 'q'), figures.operations)
  return figures
}

async function addOneByOne(context: Context): Promise<Figures> {
  const client = await Client.connect(context.peer.port)
  const endMs = performance.now() + SYNCED_SECONDS * context.scale * 1000
  const most = scaled(SYNCED_ENTRIES_MAX, context)
  const figures = await metered(context.peer, most, async () => {
    let added = 0
    do await add(client, added++)
    while (added < most && performance.now() < endMs)
    return added
  })
  return counted(context, figures)
}

async function addTogether(context: Context): Promise<Figures> {
  const limited = { ...context, phaseSeconds: SYNCED_SECONDS * context.scale }
  return counted(context, await saturate(limited, scaled(SYNCED_ENTRIES_MAX, context), add))
}

async function liveGroup(context: Context): Promise<Figures> {
  const figures = await WORKLOADS.queue(context)
  check('the share of acknowledged entries', figures.done, 1)
  return figures
}

function log(entries: string, shape: LogShape): Case {
  const mib = (figure: string, title: string, topic?: string): Column => ({
    figure,
    title: `${title}, MiB/s`,
    isMoreBetter: true,
    topic,
  })
  return {
    title: `A log of ${entries}`,
    describe: scale =>
      `Two clients add ${formatBytes(logBytesOf(shape, scale))} to ${count(shape.streams)} streams. After a restart ` +
      'with a cold file cache, four clients replay it in ranges of up to 1,000 entries or 1 MiB. ' +
      'On Millrace they then search it for one event with XSCAN, again cold; for a peer, the replay stands in. ' +
      'Then they read up to ten entries at random places, again cold. ' +
      `${PASSES} ` +
      "Redis and Valkey have loaded everything into memory. The p99 is another client's.",
    columns: [
      mib('addMibPerS', 'Adds', 'bulk adds'),
      mib('replayMibPerS', 'Replay', 'cold replay'),
      mib('searchMibPerS', 'Search', 'cold search'),
      mib('seekMibPerS', 'Seeks', 'random reads'),
      mib('freshAddMibPerS', 'Fresh adds'),
      mib('freshReplayMibPerS', 'Fresh replay'),
      mib('freshSearchMibPerS', 'Fresh search'),
      mib('freshSeekMibPerS', 'Fresh seeks'),
      { figure: 'replayRamMb', title: 'RAM in replay, MB' },
      { figure: 'diskPerByte', title: 'Disk, GB per GB' },
      { figure: 'replayP99Ms', title: 'p99 in replay, ms' },
      { figure: 'searchP99Ms', title: 'p99 in search, ms' },
      { figure: 'seekP99Ms', title: 'p99 in seeks, ms' },
    ],
    dataBytes: shape.bytes,
    bound: {
      limit: 'sequential reads in the replay',
      shareOf: (figures, limits) => figures.readBytesPerS / limits.sequentialReadBytesPerS,
    },
    run: context => measureLog(context, shape),
  }
}

async function queueLibrary({ peer, scale }: Context): Promise<Figures> {
  const figures = await measureQueueLibrary(peer, 'work', queueMessagesAt(scale), queueShareAt(scale) / 4, scale)
  const confirmed = await peer.call('ZCARD', '{mq:measured1}:q:bench:confirmed')
  check('the number of confirmed messages', confirmed, queueMessagesAt(scale))
  return figures
}

export const CASES: Readonly<Record<string, Case>> = {
  'synced-one': {
    title: 'Synced adds, one at a time',
    describe: scale =>
      `One client adds entries of 1 KB for up to ${time(SYNCED_SECONDS * scale)}. ` +
      'The server syncs each entry before it replies, so no two entries share a sync.',
    columns: [rate('Entries/s', 'single synced adds'), CPU],
    isSynced: true,
    bound: { limit: 'syncs', shareOf: ({ perS }, { syncMs }) => (perS * syncMs) / 1000 },
    run: addOneByOne,
  },
  'synced-many': {
    title: 'Synced adds, 200 at a time',
    describe: scale =>
      `Four clients add 50 entries of 1 KB at a time, for up to ${time(SYNCED_SECONDS * scale)}. ` +
      'Entries may share a sync.',
    columns: [rate('Entries/s', 'batched synced adds'), CPU],
    isSynced: true,
    dataBytes: SYNCED_ENTRIES_MAX * ENTRY_BYTES,
    bound: { limit: 'sequential writes', shareOf: ({ perS }, limits) => (perS * ENTRY_BYTES) / limits.writeBytesPerS },
    run: addTogether,
  },
  live: {
    title: 'A live consumer group',
    describe: scale =>
      'Four blocking workers read and acknowledge 10,000 entries a second of 300 bytes, ' +
      `for ${time(FULL_SECONDS.queue * scale)}.`,
    columns: [
      rate('Entries/s'),
      { ...CPU, topic: 'CPU time of a live group' },
      { ...P99, topic: 'p99 of a live group' },
    ],
    notOnKvrocks: NO_TRIM,
    run: liveGroup,
  },
  'log-200': log('events of 200 bytes', { entryBytes: 200, streams: 8, bytes: GB / 2 }),
  'log-1k': log('events of 1 KB', { entryBytes: 1000, streams: 8, bytes: GB }),
  'log-zstd': log('events of 1 KB under zstd', { entryBytes: 1000, streams: 8, bytes: GB, isZstd: true }),
  'log-16k': log('events of 16 KB', { entryBytes: 16_000, streams: 8, bytes: 2 * GB }),
  'log-1m': log('events of 1 MB', { entryBytes: 1_000_000, streams: 8, bytes: 2 * GB }),
  'log-noise': log('random entries of 4 KB', { entryBytes: 4000, streams: 8, bytes: GB, isRandom: true }),
  'log-many': log('events of 1 KB in many streams', { entryBytes: 1000, streams: 20_000, bytes: GB }),
  'point-reads': {
    title: 'Cold reads of one entry',
    describe: scale =>
      `A log has ${formatBytes(logBytesOf(POINT_LOG, scale))} of events of 1 KB. After a restart with a cold file ` +
      'cache, 64 clients read one entry in every 64 KiB, in a random order. ' +
      `${PASSES} Redis and Valkey have loaded everything into memory.`,
    columns: [
      { figure: 'freshPerCpuS', title: 'Fresh, reads for each CPU second', isMoreBetter: true },
      {
        figure: 'steadyPerCpuS',
        title: 'Steady, reads for each CPU second',
        isMoreBetter: true,
        topic: 'CPU time of a cold read',
      },
    ],
    dataBytes: POINT_LOG.bytes,
    run: context => measurePointReads(context, POINT_LOG),
  },
  'take-over': {
    title: 'The take-over of a long pending list',
    describe: scale =>
      'After a restart with a cold file cache, one worker claims and acknowledges ' +
      `${count(pendingAt(scale))} pending entries. ${PASSES}`,
    columns: [
      rate('Entries/s', 'claiming pending entries'),
      CPU,
      { figure: 'freshCpuUs', title: 'Fresh CPU, µs' },
      OTHERS_P99,
    ],
    dataBytes: GB,
    async run(context) {
      const figures = await fromEmpty(context, each => takeOver(each, { pending: pendingAt(context.scale) }))
      return { ...figures, perS: figures.steadyPerS, cpuUs: figures.steadyCpuUs, freshCpuUs: figures.cpuUs }
    },
  },
  restart: {
    title: 'A restart',
    describe: scale =>
      `The server holds ${count(restartEntriesAt(scale))} entries in 1,000 streams, and the file cache is warm. ` +
      'A start lasts until PING is answered. The memory is measured after XLEN of all streams.',
    columns: [
      { figure: 'killedMs', title: 'After kill -9, ms' },
      { figure: 'allStreamsMs', title: 'Then all XLENs, ms' },
      { figure: 'recoveredMs', title: 'Both together, ms', topic: 'restart after a crash' },
      { figure: 'cleanMs', title: 'After a clean stop, ms' },
      { figure: 'restartedMib', title: 'Memory, MiB' },
    ],
    async run(context) {
      const figures = await restartFigures(context.peer, restartEntriesAt(context.scale))
      const recoveredMs = figures.killedMs + figures.allStreamsMs
      return { ...figures, recoveredMs, restartedMib: figures.rssAnonRestartedBytes / 2 ** 20 }
    },
  },
  gateway: {
    title: 'A gateway',
    describe: scale =>
      'Ten connections each follow 1,000 streams, which get 2,000 entries a second in all, ' +
      `for ${time(FULL_SECONDS.gateway * scale)}. ` +
      'Millrace serves XREADFOLLOWED, and the others get all keys with every XREAD.',
    columns: [{ ...CPU, topic: 'CPU time of a gateway' }, OTHERS_P99],
    notOnKvrocks: NO_TRIM,
    run: context => gatewayFollowed(context, 1000),
  },
  mailbox: {
    title: 'Mailboxes, end to end',
    describe: scale =>
      `10,000 messages a second go to 1,000 users for ${time(MAILBOX_SECONDS * scale)}. ` +
      "Millrace's goal is a p99 of at most 131.8 ms. " +
      'There is no p99 if more than 1 % of the messages had not arrived at the end.',
    columns: [
      {
        figure: 'deliveredPercent',
        title: 'Delivered, %',
        isMoreBetter: true,
        topic: 'mailbox messages delivered',
        noise: 1.05,
      },
      { ...CPU, topic: 'CPU time of mailboxes' },
      P99,
    ],
    notOnKvrocks: NO_LIBRARY,
    async run({ peer, scale }) {
      const figures = await measureMailboxService(peer, 'end-to-end', {
        rate: 10_000,
        seconds: MAILBOX_SECONDS * scale,
      })
      return { ...figures, deliveredPercent: 100 * figures.done }
    },
  },
  'queue-library': {
    title: 'The queue library, end to end',
    describe: scale =>
      `One producer publishes ${count(queueMessagesAt(scale))} messages, one at a time, to 16 handlers. ` +
      "Millrace's goal is 1,500 a second.",
    columns: [rate('Messages/s', 'the queue library'), CPU, P99],
    notOnKvrocks: NO_LIBRARY,
    run: queueLibrary,
  },
}
