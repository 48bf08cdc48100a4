// `millrace mailbox …`: what an operator does to a shard that is out of service.

import { Option } from 'commander'
import type { Cluster, Redis } from 'ioredis'
import { highestOf, lowestOf, RedisRegistry, RedisWatermarks, SHARD_MAX } from 'millrace-client/internal'
import { convertWatermarks, MailboxError, MailboxKeys, SHARD_EPOCH_MAX, systemClock } from 'millrace-client/mailbox'
import type { Conversion, RedisClient, ShardWatermarks } from 'millrace-client/mailbox'
import { UsageError } from '../../base/errors.js'
import { printable } from '../../base/printable.js'
import type { ToolRun } from '../../base/tool.js'
import { tool } from './tool-arguments.js'
import type { Flags } from './tool-arguments.js'
import { CONNECTION_OPTIONS, connectToolToAll, serverTarget, splitUrl, wholeNumber } from './tool-connection.js'

const SYNTAX = {
  summary: `Works on one shard of a mailbox service.
  show      prints its registry and watermarks
  fence     raises its epoch, so that its owner can write no more
  convert   rewrites the watermarks of a fenced shard in another layout`,
  usage: 'show|fence|convert --shard <n> [options]',
  '<action...>': '',
  '--shard <n>': {
    help: 'the shard',
    required: true,
    parse: (text: string) => wholeNumber('--shard', text, SHARD_MAX),
  },
  '--prefix <text>': { help: 'in front of all keys', default: '' },
  '--epoch <n>': {
    help: 'fence: an epoch that is known from elsewhere',
    parse: (text: string) => wholeNumber('--epoch', text, SHARD_EPOCH_MAX - 1),
  },
  '--create': 'fence: accept a shard whose keys were lost',
  '--to <layout>': { help: 'convert: the new layout', choices: ['packed-v1', 'packed-v2'] },
  '--dry-run': 'convert: write nothing',
  '--trust-durability': 'take an epoch as durable without asking the server',
  ...CONNECTION_OPTIONS,
  '--username <name>': 'as --user',
  '--password <password>': 'as --pass',
}

type Options = Flags<typeof SYNTAX>

/** The flags that only one action takes. */
const OWN_FLAGS = { epoch: 'fence', create: 'fence', to: 'convert', 'dry-run': 'convert' }

const mailboxTool = tool('mailbox', SYNTAX).action(async (args, options, output) => {
  const { url, rest } = splitUrl(args, options.url)
  const action = rest.join(' ')
  checkAction(action, options)
  const target = serverTarget({ user: options.username, pass: options.password, ...options, url })
  const failure = `the server at ${target.label} did not do it`
  using client = await connectToolToAll(target, failure)
  try {
    if (!options.create && !(await hasShard(client, options))) {
      const place = `at ${target.label} under the prefix '${printable(options.prefix)}'`
      output.err(`millrace mailbox: shard ${options.shard} has had no owner ${place}; check --prefix and --db\n`)
      return 1
    }
    output.out(`${printable(await act(client, action, options))}\n`)
    return 0
  } catch (error) {
    if (!(error instanceof MailboxError)) throw new UsageError(`${failure}: ${printable((error as Error).message)}`)
    output.err(`millrace mailbox: ${printable(error.message)} (${error.code})\n${error.next}\n`)
    return 1
  }
})

/** Exit status 0, or 1 when the shard was refused. @throws UsageError */
export const runMailboxTool: ToolRun = (argv, output) =>
  argv.length > 0 ? mailboxTool(argv, output) : mailboxTool(['--help'], output).then(() => 1)

function checkAction(action: string, flags: Options): void {
  if (!['convert', 'fence', 'show'].includes(action)) {
    throw new UsageError(`'${action}' is no action of millrace mailbox: convert, fence or show`)
  }
  for (const [flag, own] of Object.entries(OWN_FLAGS)) {
    if (new Option(`--${flag}`).attributeName() in flags && action !== own) {
      throw new UsageError(`--${flag} is an option of ${own}, not of ${action}`)
    }
  }
  if (action === 'convert' && flags.to === undefined) throw new UsageError('convert needs --to packed-v1|packed-v2')
}

/** A first epoch that still waits for its owner does not count, unless it fences watermarks of the 192 fields. */
async function hasShard(client: Redis | Cluster, { shard, prefix }: Options): Promise<boolean> {
  const keys = new MailboxKeys(prefix)
  const { epoch, isWaiting } = await new RedisRegistry(client, { keys, clock: systemClock }).state(shard)
  if (epoch === 0) return (await client.exists(keys.watermarks(shard))) === 1
  return epoch > 1 || !isWaiting || (await client.hget(keys.watermarks(shard), 'wm_epoch')) === null
}

async function act(client: RedisClient, action: string, options: Options): Promise<string> {
  const { shard, prefix, dryRun = false } = options
  const keys = new MailboxKeys(prefix)
  const durability = options.trustDurability ? 'trusted' : 'confirmed'
  const registry = new RedisRegistry(client, { keys, clock: systemClock, durability })
  if (action === 'fence') {
    const epoch = await registry.fence(shard, options.epoch)
    return `shard ${shard} is fenced; epoch ${epoch} waits for its next owner`
  }
  if (action === 'convert') {
    const done = await convertWatermarks(client, shard, options.to as Conversion['to'], { dryRun, keyPrefix: prefix })
    const verb = done.hasWritten ? 'converted' : done.from === done.to ? 'unchanged' : 'would be converted (dry run)'
    return `shard ${shard}: ${done.from} to ${done.to}, epoch ${done.epoch}, ${lanesText(done.lanes)}; ${verb}`
  }
  const state = await registry.state(shard)
  const wm = await new RedisWatermarks(client, keys).read(shard)
  const owner = state.isWaiting ? 'fenced, no owner' : `owner ${state.owner === '' ? 'unknown' : state.owner}`
  return `shard ${shard}: epoch ${wm.epoch}, ${owner}; ${wm.layout}, ${lanesText(wm.lanes)}`
}

function lanesText(lanes: ShardWatermarks['lanes']): string {
  const empty = lanes.filter(lane => lane === undefined).length
  if (empty === lanes.length) return `${lanes.length} empty lanes`
  const [low, high] = [lowestOf(lanes.filter(lane => lane !== undefined)), highestOf(lanes)]
  return `W ${low === high ? low : `${low} to ${high}`}${empty > 0 ? `, ${empty} empty lanes` : ''}`
}
