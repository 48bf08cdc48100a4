// A RabbitMQ node of the benchmark's own: on loopback, with its own port mapper and all its state in one directory.

import { spawn } from 'node:child_process'
import type { ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, readdirSync, realpathSync, writeFileSync } from 'node:fs'
import { delimiter, dirname, join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import type { ChannelModel } from 'amqplib'
import { freePort, Peer } from './peer.js'

const READY_POLL_MS = 100

/** Packages put a wrapper on the PATH that switches to the system's directories and user. The script is beside it. */
function startScript(program: string): string {
  const script = join(dirname(realpathSync(program)), 'rabbitmq-server')
  return existsSync(script) ? realpathSync(script) : program
}

/** Such as `rabbit-4.2.5`, or empty. The program has no --version: it would start a broker. */
export function rabbitMqRelease(program: string): string {
  const plugins = join(startScript(program), '../../plugins')
  return (existsSync(plugins) ? readdirSync(plugins) : []).find(name => /^rabbit-\d/.test(name)) ?? ''
}

export async function connectAmqp({ host, port }: Peer): Promise<ChannelModel> {
  const { connect } = await import('amqplib')
  return connect({ hostname: host, port }, { noDelay: true })
}

export class RabbitMq extends Peer {
  #epmd: ChildProcess | undefined
  #epmdPort = 0
  #distributionPort = 0

  constructor(override readonly program: string) {
    super('rabbitmq', 'always', [], program)
  }

  override async start(): Promise<number> {
    this.#epmdPort = await freePort()
    this.#distributionPort = await freePort()
    // Erlang would start one as a daemon, which outlives the run.
    this.#epmd = spawn('epmd', { env: this.environment(), stdio: 'ignore' })
    await once(this.#epmd, 'spawn')
    const startMs = await super.start()
    await this.settle()
    return startMs
  }

  override async remove(): Promise<void> {
    if (this.#epmd?.kill('SIGKILL') === true) await once(this.#epmd, 'exit')
    await super.remove()
  }

  protected override async isReady(): Promise<boolean> {
    await sleep(READY_POLL_MS)
    const connection = await connectAmqp(this).catch(() => undefined)
    await connection?.close()
    return connection !== undefined
  }

  protected override commandLine(): [program: string, args: string[]] {
    writeFileSync(join(this.dir, 'rabbitmq.conf'), `listeners.tcp.1 = ${this.host}:${this.port}\n`)
    return [startScript(this.program), ['-noinput']]
  }

  /** Nothing else is inherited, so that no setting of another installation applies. */
  protected override environment(): NodeJS.ProcessEnv {
    const inDir = (name: string): string => join(this.dir, name)
    return {
      PATH: `${dirname(this.program)}${delimiter}${process.env.PATH}`,
      LANG: 'C.UTF-8',
      HOME: this.dir,
      ERL_CRASH_DUMP: inDir('crash.dump'),
      ERL_EPMD_ADDRESS: this.host,
      ERL_EPMD_PORT: String(this.#epmdPort),
      // Unlike RabbitMQ's own variables, this also reaches the helper nodes that it runs at startup.
      ERL_AFLAGS: '-start_epmd false -kernel inet_dist_use_interface {127,0,0,1}',
      // The script then replaces itself with the VM, whose memory is what is measured.
      RABBITMQ_ALLOW_INPUT: 'true',
      RABBITMQ_NODENAME: 'bench@localhost',
      RABBITMQ_DIST_PORT: String(this.#distributionPort),
      RABBITMQ_CONF_ENV_FILE: inDir('rabbitmq-env.conf'),
      RABBITMQ_CONFIG_FILE: inDir('rabbitmq.conf'),
      RABBITMQ_CONFIG_FILES: inDir('conf.d'),
      RABBITMQ_ADVANCED_CONFIG_FILE: inDir('advanced.config'),
      RABBITMQ_ENABLED_PLUGINS_FILE: inDir('enabled_plugins'),
      RABBITMQ_MNESIA_BASE: inDir('data'),
      RABBITMQ_LOG_BASE: inDir('log'),
      RABBITMQ_LOGS: '-',
    }
  }
}
