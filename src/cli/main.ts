#!/usr/bin/env node
// The command line: reads the configuration, starts one server, tells when it is ready, and ends it at a signal.
// What the operator must know goes to standard error as one sentence, with exit status 1.

import { fileURLToPath } from 'node:url'
import { systemClock } from 'millrace-shared/clock'
import { askedFor, readCommandLine, USAGE } from '../config/command-line.js'
import { makeOutputDirectories } from '../config/companion-files.js'
import { withEnvironmentDefaults } from '../config/environment.js'
import { beforeSecrets, redacted } from '../config/redaction.js'
import { systemdSocket } from '../config/supervision.js'
import { Config } from '../config/config.js'
import { hasCode } from '../base/durable-file.js'
import { CorruptionError, UsageError } from '../base/errors.js'
import { createLog } from '../base/log.js'
import type { Log } from '../base/log.js'
import { printableJson, printableLines } from '../base/printable.js'
import { requireDataRoom } from '../base/process-limits.js'
import { MILLRACE_VERSION } from '../base/version.js'
import { installBusErrorHandler } from '../native/bus-error.js'
import { stallAlarm } from '../native/stall-alarm.js'
import { withRuntimeTuning } from '../runtime/tuning.js'
import { MillraceServer } from '../server/server.js'
import { mapStackTraces } from '../runtime/stack-traces.js'
import { launchDaemon, receiveFromLauncher, reportToLauncher } from './daemon.js'
import { systemdNotifier } from './systemd.js'
import { ignoreInspectorSignal } from './inspector-signal.js'
import { refuseNestedDirectory } from './nested-directory.js'
import { removePidFile, writePidFile } from './pid-file.js'
import { checkShownPasswords } from './shown-passwords.js'
import { connectToSupervisor } from './supervisor-channel.js'
import type { SupervisorChannel } from './supervisor-channel.js'
import { TOOLS, toolsUsage } from './tools.js'

const UNREADABLE =
  'millrace: The file store/data.mdb of the data folder cannot be read: the device fails, or the file was cut short. ' +
  'Restore the data folder from a copy.\n'
const UNWRITABLE =
  'millrace: The file store/lock.mdb of the data folder cannot be written: the disk is full or fails, or the file ' +
  'was cut short. It holds no data. Free some disk space, and start again.\n'

/** These open no data directory, and run without the native addon. */
const CLIENT_TOOLS: ReadonlySet<string> = new Set(['worker', 'mailbox', 'verify', 'cluster', 'read', 'write'])

const startedUs = systemClock.monotonicUs()

async function main(): Promise<void> {
  ignoreInspectorSignal()
  if (!import.meta.url.endsWith('.ts')) mapStackTraces(fileURLToPath(new URL('..', import.meta.url)))
  const argv = process.argv.slice(2)
  const shown = beforeSecrets(argv)
  // Every local user can read a command line. The title overwrites it.
  if (shown.length < argv.length) process.title = ['millrace', ...shown, '...'].join(' ')
  const asked = askedFor(argv)
  if (asked !== undefined) {
    process.stdout.write(asked === 'version' ? `millrace ${MILLRACE_VERSION}\n` : USAGE + toolsUsage())
    return
  }
  if (!CLIENT_TOOLS.has(argv[0])) installBusErrorHandler(UNREADABLE, UNWRITABLE)
  const tool = TOOLS.get(argv[0])
  const exposure = checkShownPasswords(argv, tool !== undefined)
  if (tool === undefined || (argv[0] === 'cluster' && ['host', 'dev'].includes(argv[1]))) requireDataRoom()
  if (tool !== undefined) {
    const run = await tool.load()
    process.stdout.on('error', error => {
      // As after SIGPIPE: a reader such as `head` has seen enough. For `read`, that is an ordinary end.
      if (hasCode(error, 'EPIPE')) process.exit(argv[0] === 'read' ? 0 : 141)
      process.stderr.write(`millrace: cannot write the output: ${error.message}\n`)
      process.exit(1)
    })
    const printable = argv.includes('--json') ? printableJson : printableLines
    process.exitCode = await run(argv.slice(1), {
      // The worker table draws with its own escape sequences, and escapes names itself.
      out: text => process.stdout.write(argv[0] === 'worker' ? text : printable(text)),
      err: text => process.stderr.write(printableLines(redacted(text))),
      async lines(bytes) {
        const shown = process.stdout.isTTY ? printableJson(bytes.toString()) : bytes
        await new Promise(resolve => process.stdout.write(shown, resolve))
      },
    })
    return
  }
  // A full disk or closed pipe behind these must not end the server.
  for (const stream of [process.stdout, process.stderr]) stream.on('error', () => undefined)
  if (exposure !== undefined) process.stderr.write(printableLines(`millrace: ${exposure}\n`))
  const supervisor = await connectToSupervisor()
  const inherited = supervisor?.commandLine ?? receiveFromLauncher()
  const commandLine = inherited ?? withEnvironmentDefaults(readCommandLine(argv), process.env)
  const config = Config.fromParsed(commandLine)
  refuseNestedDirectory(commandLine, config.values.dir)
  const detaches = config.values.daemonize && inherited === undefined && systemdSocket(config.values) === undefined
  const ready = detaches ? await launchDaemon(commandLine) : await serve(config, supervisor)
  process.stdout.write(ready)
  reportToLauncher({ ready })
}

/** Resolves to the ready line. */
async function serve(config: Config, supervisor: SupervisorChannel | undefined): Promise<string> {
  const { values } = config
  makeOutputDirectories(values)
  const log = createLog(values.loglevel, values.logfile === '' ? undefined : values.logfile)
  log.notice(`Millrace ${MILLRACE_VERSION} is starting, PID: ${process.pid}`)
  const notify = systemdNotifier(values, log)
  // Whatever nobody expected must not leave a process that serves on from a state nobody understands.
  process.on('uncaughtException', error => {
    log.warning(`Uncaught exception: ${error.stack ?? error.message}`)
    process.exit(1)
  })
  const server = await withRuntimeTuning(values.runtimeTuning, () =>
    MillraceServer.start({
      config,
      log,
      measuresProcess: true,
      stallAlarm: stallAlarm(log, values.logfile),
      isSupervised: supervisor !== undefined,
      httpLink: supervisor?.httpLink,
      onListening: listening => {
        supervisor?.attach(listening)
        writePidFile(values.pidfile, log)
        log.notice(`Listening on ${listening.place}; loading the data`)
        notify('STATUS=Loading the data')
        endAtSignals(listening, log)
      },
      onStopping: () => notify('STOPPING=1'),
      onStopped: code => leave(code, values.pidfile),
    }),
  )
  const keys = server.keyspace.databases.reduce((sum, db) => sum + db.size, 0)
  const tookMs = Math.round((systemClock.monotonicUs() - startedUs) / 1000)
  log.notice(`Ready to accept connections on ${server.place}`)
  if (values.tlsPort !== 0) log.notice(`TLS is on port ${values.tlsPort}`)
  notify('STATUS=Ready to accept connections\nREADY=1')
  return (
    `millrace ${MILLRACE_VERSION} ready on ${server.place}: ${keys} keys loaded in ${tookMs} ms, ` +
    `appendfsync ${values.appendfsync}\n`
  )
}

function endAtSignals(server: MillraceServer, log: Log): void {
  let signals = 0
  const end = (signal: NodeJS.Signals, words: readonly string[]): void => {
    if (++signals > 1 && signal === 'SIGINT') {
      log.warning('A second SIGINT: leaving at once. The journal holds everything acknowledged.')
      process.exit(1)
    }
    log.notice(`Received ${signal}, shutting down`)
    server.shutdown({ save: !words.includes('nosave'), now: words.includes('now'), force: words.includes('force') })
  }
  process.on('SIGTERM', () => end('SIGTERM', server.config.values.shutdownOnSigterm))
  process.on('SIGINT', () => end('SIGINT', server.config.values.shutdownOnSigint))
  // As in Redis: the end of the terminal that started it is not the server's.
  process.on('SIGHUP', () => undefined)
}

function leave(code: number, pidFile: string): void {
  removePidFile(pidFile)
  process.exit(code)
}

main().catch((thrown: unknown) => {
  // `using` wraps a failed cleanup together with an earlier failure, in an error whose message names neither.
  const error: unknown = thrown instanceof SuppressedError ? thrown.error : thrown
  // What the system says of a file is for the operator; where in our code it was met is not.
  const known = error instanceof UsageError || error instanceof CorruptionError
  let text = error instanceof Error ? error.stack : String(error)
  if (known || (error instanceof Error && 'syscall' in error)) text = error.message
  reportToLauncher({ error: String(text) })
  process.stderr.write(printableLines(redacted(`millrace: ${text}\n`)))
  process.exit(1)
})
