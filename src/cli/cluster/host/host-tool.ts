// `millrace cluster host`: checks its configuration and directory, and runs the supervisor until a signal.

import { setTimeout as sleep } from 'node:timers/promises'
import { makeDirectory } from '../../../base/durable-file.js'
import { UsageError } from '../../../base/errors.js'
import { createLog, fileDestination } from '../../../base/log.js'
import type { Log } from '../../../base/log.js'
import type { ToolRun } from '../../../base/tool.js'
import { MILLRACE_VERSION } from '../../../base/version.js'
import { EtcdError } from '../../../cluster/etcd/gateway.js'
import { readCommandLine } from '../../../config/command-line.js'
import { companionFiles, makeOutputDirectories } from '../../../config/companion-files.js'
import { withEnvironmentDefaults } from '../../../config/environment.js'
import { systemdSocket } from '../../../config/supervision.js'
import { isMissingAddress } from '../../../net/bind-address.js'
import { DirectoryLock } from '../../../storage/lock.js'
import { launchDaemon, receiveFromLauncher, reportToLauncher } from '../../daemon.js'
import { removePidFile, writePidFile } from '../../pid-file.js'
import { listenFault, requireEtcd, requireProgram } from '../local-process.js'
import {
  isHostDirectory,
  presentShards,
  readHostRecord,
  refuseForeign,
  refuseMissing,
  SHARDS_MAX,
  writeHostRecord,
} from './directory.js'
import { Host } from './host.js'
import { HostSettings } from './settings.js'

const USAGE = `Usage: millrace cluster host [/path/to/millrace.conf] --dir <dir> --shards <n> [--name value ...]

Runs a cluster of <n> shards on this machine, restarts those that end, and stops them at SIGTERM or SIGINT.

  --dir <dir>            holds the data directory of each shard
  --shards <n>           1 to ${SHARDS_MAX}; a larger number than before rebalances (default: as before)
  --port <n>             of the first shard; the others follow (default: 6379)
  --http-port <n>        the console and the metrics of all shards
  --cluster-etcd <urls>  use this etcd instead of running one; also --etcd
  --replace-missing yes  start a shard empty if its data directory is gone

It takes every directive of a server. memory-budget and max-disk-bytes are for all shards together.
See docs/operations/host.md.
`

/** The shards of a supervisor that was killed take a moment to free their memory and end. */
const LEFTOVER_POLLS = 100
const LEFTOVER_POLL_MS = 100

export const hostTool: ToolRun = async (argv, output) => {
  if (argv.includes('--help') || argv.includes('-h')) {
    output.out(USAGE)
    return 0
  }
  try {
    const inherited = receiveFromLauncher()
    // `cluster dev` needs -- before the directives, so the separator is accepted here too.
    const words = argv.filter((_, i) => i !== argv.indexOf('--'))
    const commandLine = inherited ?? withEnvironmentDefaults(readCommandLine(words), process.env)
    const settings = new HostSettings(commandLine)
    const { values } = settings
    if (!values.daemonize || inherited !== undefined || systemdSocket(values) !== undefined) return await run(settings)
    output.out(await launchDaemon(commandLine))
    return 0
  } catch (error) {
    const { message } = error as Error
    reportToLauncher({ error: message })
    const isExpected = error instanceof UsageError || error instanceof EtcdError || 'syscall' in (error as Error)
    throw isExpected ? new UsageError(`cluster host: ${message}`) : error
  }
}

async function run(settings: HostSettings): Promise<number> {
  const { values } = settings
  // Without setpriv, etcd and a shard that is busy would outlive a supervisor that is killed.
  requireProgram('setpriv', 'util-linux')
  const etcdProgram = settings.hasOwnEtcd ? requireEtcd() : undefined
  using cleanup = new DisposableStack()
  cleanup.adopt(await takeDirectory(settings), lock => lock.release())
  makeOutputDirectories(values)
  const logDestination = fileDestination(values.logfile || undefined)
  const log = createLog(values.loglevel, logDestination)
  log.notice(`Millrace ${MILLRACE_VERSION} is starting as a host, PID: ${process.pid}`)
  const host = new Host(settings, log, logDestination, etcdProgram)
  writePidFile(values.pidfile, log)
  return await untilSignal(host, log).finally(() => removePidFile(values.pidfile))
}

/** Resolves with the exit status. */
async function untilSignal(host: Host, log: Log): Promise<number> {
  const signalled = new Promise<NodeJS.Signals>(resolve => {
    let signals = 0
    const end = (signal: NodeJS.Signals): void => {
      log.notice(`Received ${signal}, shutting down`)
      if (++signals > 1 && signal === 'SIGINT') void host.stop('SIGKILL')
      resolve(signal)
    }
    process.on('SIGTERM', end).on('SIGINT', end)
    // As in Redis, closing the terminal does not stop the server.
    process.on('SIGHUP', () => undefined)
  })
  const serve = async (): Promise<NodeJS.Signals> => {
    const ready = await host.start()
    // Unlike a tool's output, this destination ignores a closed pipe.
    fileDestination(undefined).write(ready)
    reportToLauncher({ ready })
    await host.grow()
    return signalled
  }
  const signal = await Promise.race([signalled, serve()]).catch(async (error: Error) => {
    await host.stop('SIGTERM')
    throw error
  })
  const isClean = await host.stop(signal)
  log.notice('The host has stopped')
  return isClean ? 0 : 1
}

/** Locks the directory and marks it as a host's, after checking that the host can start there. */
async function takeDirectory(settings: HostSettings): Promise<DirectoryLock> {
  const { values, config } = settings
  const { dir } = values
  refuseForeign(dir, companionFiles(values, config.files))
  if (DirectoryLock.isHeld(dir)) throw new UsageError(`the host in ${dir} is already running`)
  if (!settings.replacesMissing) refuseMissing(dir, settings.shards)
  await refuseRunningShards(settings)
  await refuseTakenPorts(settings)
  makeDirectory(dir)
  const lock = new DirectoryLock(dir)
  if (!isHostDirectory(dir)) writeHostRecord(dir, readHostRecord(dir))
  return lock
}

async function refuseRunningShards(settings: HostSettings): Promise<void> {
  const dirs = presentShards(settings.values.dir).map(index => settings.dirOf(index))
  for (let polls = 0; ; polls++) {
    const held = dirs.find(dir => DirectoryLock.isHeld(dir))
    if (held === undefined) return
    if (polls === LEFTOVER_POLLS) throw new UsageError(`${held} is in use by another server`)
    await sleep(LEFTOVER_POLL_MS)
  }
}

async function refuseTakenPorts({ firstPorts, shards, localHost }: HostSettings): Promise<void> {
  for (const first of firstPorts) {
    for (let port = first; port < first + shards; port++) {
      const fault = await listenFault(localHost, port)
      // A missing address is left to the shards, which know whether the address is optional.
      if (fault === undefined || isMissingAddress(fault)) continue
      throw new UsageError(`the shards need the ports ${first} to ${first + shards - 1}: ${fault.message}`)
    }
  }
}
