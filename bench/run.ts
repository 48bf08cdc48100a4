// npm run bench: the entry point of all benchmarks. See bench/README.md.

import { mkdirSync } from 'node:fs'
import { constants, tmpdir } from 'node:os'
import { fileURLToPath } from 'node:url'
import { Command, InvalidArgumentError, Option } from 'commander'
import { BENCHMARKS } from './cli/catalog.js'
import { runIsolated } from './harness/isolated.js'
import { executable, positive } from './harness/options.js'
import { medianRun } from './suite/median-run.js'
import { readRun } from './suite/results.js'
import { runSuite } from './suite/runner.js'
import type { SuiteOptions } from './suite/runner.js'
import { PEERS } from './suite/setup.js'

const BENCHMARK_PROCESS = new URL('cli/benchmark-process.ts', import.meta.url)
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
  .description('Without a command: whole workloads, latency against load, libraries and selected commands.')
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

/** The common options may stand before or after the name of the command. */
function commonOptionsOf(command: Command): { dir: string; redis?: string } {
  const dir: string = (command.getOptionValueSource('dir') === 'cli' ? command : program).opts().dir
  return { dir, redis: command.optsWithGlobals<{ redis?: string }>().redis }
}

for (const [name, { summary, load }] of Object.entries(BENCHMARKS)) {
  const command = withCommonOptions(program.command(name)).description(summary)
  program.hook('preSubcommand', async (_, chosen) => {
    if (chosen === command) for (const option of (await load()).benchmark.options) command.addOption(option)
  })
  command.action(async () => {
    const { dir, redis } = commonOptionsOf(command)
    mkdirSync(dir, { recursive: true })
    const request = [name, JSON.stringify(command.opts())]
    process.exitCode = await runIsolated(BENCHMARK_PROCESS, request, { dir, dirVariable: 'TMPDIR', redis })
  })
}

// The default action of these signals would skip the exit handlers that stop the servers.
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) {
  process.on(signal, () => process.exit(128 + constants.signals[signal]))
}

await program.parseAsync().catch((error: Error) => program.error(`error: ${error.message}`))
