// Finds the servers of a run, and describes the build, machine and device.

import { spawnSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { existsSync, readFileSync } from 'node:fs'
import { release, totalmem } from 'node:os'
import { dirname, join } from 'node:path'
import { machine } from '../commands/report.js'
import { UsageError } from '../harness/benchmark.js'
import { findProgram, MAIN } from '../harness/programs.js'
import { rabbitMqRelease } from '../harness/rabbitmq.js'
import type { Conditions, ServerKind } from './results.js'

export const PEERS = {
  redis: { title: 'Redis', command: 'redis-server' },
  valkey: { title: 'Valkey', command: 'valkey-server' },
  kvrocks: { title: 'Kvrocks', command: 'kvrocks' },
  rabbitmq: { title: 'RabbitMQ', command: 'rabbitmq-server' },
}
type PeerKind = keyof typeof PEERS

export interface Server {
  readonly kind: ServerKind
  readonly label: string
  /** For Millrace, the Node.js executable. */
  readonly program: string
}

export interface ServerOptions extends Partial<Record<PeerKind | 'node', string>> {
  readonly peers?: readonly string[]
}

/** Empty if the program fails. */
function outputOf(program: string, ...args: string[]): string {
  const { status, stdout } = spawnSync(program, args, { encoding: 'utf8', timeout: 30_000 })
  return status === 0 ? stdout.trim() : ''
}

const versionIn = (text: string): string => /\d+\.\d+\.\d+/.exec(text)?.[0] ?? '(unknown version)'

function bannerOf(kind: PeerKind, program: string): string {
  return kind === 'rabbitmq' ? rabbitMqRelease(program) : outputOf(program, '--version')
}

/** Valkey packages install a redis-server link. */
export function isValkey(program: string): boolean {
  return outputOf(program, '--version').startsWith('Valkey')
}

function millraceOn(program: string): Server {
  return { kind: 'millrace', label: `Millrace, Node ${versionIn(outputOf(program, '--version'))}`, program }
}

/** Millrace on this process's Node.js comes first. */
export function findServers(options: ServerOptions): Server[] {
  const servers = [millraceOn(process.execPath)]
  if (options.node !== undefined) servers.push(millraceOn(options.node))
  if (servers[0].label === servers[1]?.label)
    throw new Error(`--node must name a version other than ${process.version}`)
  for (const kind of Object.keys(PEERS) as PeerKind[]) {
    if (options.peers?.includes(kind) === false) continue
    const { title, command } = PEERS[kind]
    const program = options[kind] ?? findProgram(command)
    if (program !== undefined && !(kind === 'redis' && isValkey(program))) {
      servers.push({ kind, label: `${title} ${versionIn(bannerOf(kind, program))}`, program })
    } else if (options.peers === undefined) console.error(`${title} was not found; --${kind} names its program.`)
    else throw new Error(`${title} was not found; --${kind} names its program`)
  }
  return servers
}

export function describeConditions(dir: string): Conditions {
  if (!existsSync(MAIN)) throw new UsageError(`${MAIN} is missing; run npm run build`)
  const bundle = join(dirname(MAIN), 'program.js')
  const builtWith = existsSync(`${bundle}.runtime`) ? readFileSync(`${bundle}.runtime`, 'utf8') : ''
  if (!builtWith.includes(JSON.stringify(process.versions))) {
    console.error(`Warning: Millrace starts slowly without bytecode for Node ${process.version}; run npm run build.`)
  }
  const mount = outputOf('findmnt', '--noheadings', '--output', 'FSTYPE', '--target', dir)
  return {
    date: new Date().toISOString().slice(0, 10),
    revision: outputOf('git', '-C', dirname(MAIN), 'describe', '--always', '--dirty') || 'unknown',
    build: createHash('sha256')
      .update(readFileSync(existsSync(bundle) ? bundle : MAIN))
      .digest('hex')
      .slice(0, 16),
    machine: `${machine()}, ${Math.round(totalmem() / 2 ** 30)} GiB of memory, Linux ${versionIn(release())}`,
    storage: mount.split('\n').at(-1) || 'an unknown file system',
  }
}
