// npm run bench: the entry point of all benchmarks. See bench/README.md.

import { mkdirSync } from 'node:fs'
import { constants, tmpdir } from 'node:os'
import { fileURLToPath } from 'node:url'
import { Command, InvalidArgumentError, Option } from 'commander'
import { runIsolated } from './isolated.js'
import { executable, positive } from './options.js'
import { medianRun } from './suite/median-run.js'
import { readRun } from './suite/results.js'
import { runSuite } from './suite/runner.js'
import type { SuiteOptions } from './suite/runner.js'
import { PEERS } from './suite/setup.js'

/** Each parses its own options. */
const BENCHMARKS: readonly [name: string, summary: string, file?: string][] = [
  ['commands', 'single commands, growth curves and the regression check'],
  ['beyond-ram', 'data several times larger than memory, beside Kvrocks and the limit of the device'],
  ['mailbox', 'mailbox delivery at rising rates', 'mailbox-ladder'],
  ['queue', 'millrace/queue, end to end'],
  ['worker', 'millrace/worker, end to end'],
  ['delivery', 'delivery policies and scheduled entries'],
  ['tenants', 'fair delivery: latency during a flood, CPU and memory'],
  ['prefix', 'memory with millions of streams under one prefix'],
  ['replication', 'full sync, catch-up and the cost of a replica'],
  ['cluster', 'failover time, XADD with three copies, and the cost of a node'],
  ['host', 'one shard against several on the cores of this machine'],
  ['import', 'importing and exporting an RDB file'],
  ['http', 'response times of the console and metrics, and their cost to a queue'],
  ['trouble', 'how long a stuck group among 1,000,000 streams takes to be ranked'],
  ['floor', 'unpipelined commands against a server that makes only the system calls'],
  ['pending', 'claims and acknowledgements by number of pending entries'],
  ['memory', 'memory from 10 to 50 million entries'],
  ['directory', 'startup time and memory with many expiring keys'],
  ['half-load', 'latency at half of the maximum throughput'],
  ['pauses', 'event-loop pauses under full write load'],
  ['long-commands', 'how long a command on a very large value delays other clients'],
  ['fairness', 'latency of cached keys during cold scans'],
  ['cold-range', "XRANGE from disk beside the device's sequential speed"],
]
/** These options select `commands` without naming it. */
const COMMANDS_OPTION = /^--(row|rounds|quick|compare|growth|growth-max|check|keep|no-restart|entries)(=|$)/
const PAGE = fileURLToPath(new URL('../docs/reference/benchmarks.md', import.meta.url))

/** The timeout of a step grows with these options, and a timer has a limit. */
function bounded(text: string): number {
  if (positive(text) > 100_000) throw new InvalidArgumentError('It must be at most 100000.')
  return Number(text)
}

function withCommonOptions(command: Command): Command {
  return command
    .option('--dir <dir>', 'keep server data under this directory, on the device to measure', tmpdir())
    .option('--redis <program>', 'the Redis server (default: redis-server on the PATH)', executable)
}

const program = withCommonOptions(new Command('npm run bench --'))
  .description('Without a command: whole workloads, latency against load, restarts, libraries and selected commands.')
  .enablePositionalOptions()
  .option('--valkey <program>', 'the Valkey server (default: valkey-server on the PATH)', executable)
  .option('--kvrocks <program>', 'the Kvrocks server (default: kvrocks on the PATH)', executable)
  .option('--rabbitmq <program>', 'the RabbitMQ server (default: rabbitmq-server on the PATH)', executable)
  .addOption(new Option('--peers <name...>', 'compare only with these').choices([...Object.keys(PEERS), 'none']))
  .option('--node <program>', 'also run the workloads on this Node.js', executable)
  .option('--only <name...>', 'run only these sections or cases; --list shows them')
  .option('--minutes <n>', 'reduce sizes as needed to take about this long', bounded, 10)
  .addOption(
    new Option('--scale <x>', 'multiply the full sizes by this, however long it takes')
      .argParser(bounded)
      .conflicts('minutes'),
  )
  .option('--phase-seconds <n>', 'stop loading a server after this long and report the share done', bounded, 120)
  .option('--out <dir>', 'write run.json, tables and plots here', 'bench-results')
  .option('--json <file>', 'also write the JSON to this file')
  .option('--resume', 'keep the results in --out and run the failed and missing steps')
  .option('--list', 'print the steps and the estimated time')
  .action(async (options: SuiteOptions) => void (process.exitCode = await runSuite(options)))

program
  .command('report <json...>')
  .description('replace the results section and plots of docs/reference/benchmarks.md with the medians of these runs')
  .option('--page <file>', 'update this page instead')
  .action(async (json: string[], { page = PAGE }: { page?: string }) => {
    const run = medianRun(json.map(readRun))
    const { publish } = await import('./suite/publish.js')
    publish(run, page)
    console.log(`Updated ${page}`)
  })

for (const [name, summary, file = name] of BENCHMARKS) {
  const command = withCommonOptions(program.command(name)).description(summary)
  command.helpOption(false).allowUnknownOption().allowExcessArguments()
  command.action(async () => {
    const dir: string = (command.getOptionValueSource('dir') === 'cli' ? command : program).opts().dir
    const { redis } = command.optsWithGlobals<{ redis?: string }>()
    mkdirSync(dir, { recursive: true })
    const script = new URL(`${file}.ts`, import.meta.url)
    process.exitCode = await runIsolated(script, command.args, { dir, dirVariable: 'TMPDIR', redis })
  })
}

// The default action of these signals would skip the exit handlers that stop the servers.
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) {
  process.on(signal, () => process.exit(128 + constants.signals[signal]))
}

const args = process.argv.slice(2)
const firstCommandsOption = args.findIndex(arg => COMMANDS_OPTION.test(arg))
const isCommand = (arg: string): boolean => BENCHMARKS.some(([name]) => name === arg)
if (firstCommandsOption >= 0 && !args.slice(0, firstCommandsOption).some(isCommand)) args.unshift('commands')
await program.parseAsync(args, { from: 'user' }).catch((error: Error) => program.error(`error: ${error.message}`))
