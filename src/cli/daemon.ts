// `daemonize yes`. Node cannot fork, so the launcher starts the program again in a new session. It sends the parsed
// configuration, which may have come from a pipe, and waits until the daemon reports that it is ready or has failed.

import { spawn } from 'node:child_process'
import { closeSync, readFileSync, writeSync } from 'node:fs'
import type { Duplex } from 'node:stream'
import { UsageError } from '../base/errors.js'
import type { CommandLine } from '../config/command-line.js'
import { beforeSecrets } from '../config/redaction.js'

const DAEMON_VARIABLE = 'MILLRACE_DAEMON'
const CHANNEL_FD = 3

type Report = { readonly ready: string } | { readonly error: string }

let launcherWaits = false

/** Resolves to the daemon's ready line. @throws UsageError with the reason why it did not start */
export async function launchDaemon(commandLine: CommandLine): Promise<string> {
  const child = spawn(
    process.execPath,
    [...process.execArgv, process.argv[1], ...beforeSecrets(process.argv.slice(2))],
    {
      detached: true,
      stdio: ['ignore', 'ignore', 'ignore', 'pipe'],
      env: { ...process.env, [DAEMON_VARIABLE]: '1' },
    },
  )
  const text = await new Promise<string>((resolve, reject) => {
    child.on('error', reject).unref()
    let received = ''
    const channel = (child.stdio[CHANNEL_FD] as Duplex).setEncoding('utf8')
    channel.on('data', (chunk: string) => (received += chunk))
    channel.on('error', () => undefined).on('close', () => resolve(received))
    channel.end(JSON.stringify(commandLine))
  })
  if (text === '') throw new UsageError('The background process ended before it was ready; see its logfile.')
  const report = JSON.parse(text) as Report
  if ('error' in report) throw new UsageError(report.error)
  return `${report.ready}Running in the background, PID: ${child.pid}\n`
}

/** The launcher's configuration if this process is the daemon, else undefined. */
export function receiveFromLauncher(): CommandLine | undefined {
  if (process.env[DAEMON_VARIABLE] === undefined) return undefined
  delete process.env[DAEMON_VARIABLE]
  const commandLine = JSON.parse(readFileSync(CHANNEL_FD, 'utf8')) as CommandLine
  launcherWaits = true
  return commandLine
}

/** Does nothing in a foreground process. */
export function reportToLauncher(report: Report): void {
  if (!launcherWaits) return
  launcherWaits = false
  try {
    writeSync(CHANNEL_FD, JSON.stringify(report))
  } catch {
    // The launcher was interrupted, which does not concern the daemon.
  }
  closeSync(CHANNEL_FD)
}
