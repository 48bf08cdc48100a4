// Seeded random commands on a primary with two replicas, while processes are killed, links cut and roles changed. Then
// all three directories must hold the same data. REPLICATION_ROUNDS makes it longer; SEED repeats commands and faults.

import t from 'tap'
import { systemClock } from 'millrace-shared/clock'
import { assertSameState } from '../../fault/simulation/state.js'
import { Workload } from '../../fault/simulation/workload.js'
import type { Command } from '../../fault/simulation/workload.js'
import { startInProcess } from '../../support/in-process.js'
import { RespClient } from '../../support/resp-client.js'
import { seeded, sized } from '../../support/seeded.js'
import '../../support/slow-setup.js'
import { startServer } from '../../support/start-server.js'
import type { RunningServer } from '../../support/start-server.js'
import { tempDir } from '../../support/temp-dir.js'
import { caughtUp, info, Proxy, until } from './harness.js'

const ROUNDS = Number(process.env.REPLICATION_ROUNDS ?? sized(4, 5))
const BATCHES_PER_ROUND = sized(10, 20)
const rng = seeded()

/** A server, with the proxy through which it reaches the primary. */
class Member {
  readonly dir = tempDir(t)
  readonly runs: RunningServer[] = []
  server!: RunningServer
  client!: RespClient

  constructor(readonly proxy: Proxy) {
    t.teardown(() => this.server.kill9())
  }

  async start(): Promise<void> {
    const args = ['--enable-debug-command', 'yes', '--appendfsync', rng.pick(['always', 'everysec', 'no'])]
    args.push(
      '--stream-node-max-entries',
      String(rng.between(2, 100)),
      '--hash-max-listpack-entries',
      String(rng.below(200)),
    )
    if (this !== primary) args.push('--replicaof', '127.0.0.1', String(this.proxy.port))
    this.runs.push((this.server = await startServer({ dir: this.dir, args })))
    this.client = await RespClient.connect(this.server.port)
  }

  /** Waits out a full sync. */
  async command(...args: (string | number)[]): Promise<void> {
    await until('it has loaded', async () => !(await this.client.text(...args)).startsWith('-LOADING'))
  }
}

const members = [new Member(await Proxy.start(t)), new Member(await Proxy.start(t)), new Member(await Proxy.start(t))]
let primary = members[0]
const replicas = (): Member[] => members.filter(member => member !== primary)
const route = (port?: number): void => members.forEach(({ proxy }) => proxy.cut(port))

async function restart(member: Member): Promise<void> {
  const killed = member.server.kill9()
  if (member === primary) route()
  await killed
  await member.start()
  if (member === primary) route(primary.server.port)
}

async function load(): Promise<void> {
  const workload = new Workload(rng, { nowMs: Date.now, port: () => primary.server.port })
  for (let batch = 0; batch < BATCHES_PER_ROUND; batch++) {
    const steps = Array.from({ length: 10 }, (_, i) => (batch === 0 && i < 4 ? workload.fill() : workload.next()))
    const send = async (command: Command) => workload.observe(command, await primary.client.text(...command))
    await Promise.all(steps.flatMap(withoutBlocking).map(send))
    if (rng.chance(0.2)) await rng.pick(members).client.text('BGSAVE')
    if (rng.chance(0.05)) await primary.client.text('SET', 'long', Buffer.alloc(rng.between(1e6, 4e6), batch))
    if (rng.chance(0.1)) rng.pick(replicas()).proxy.cut(rng.chance(0.7) ? primary.server.port : undefined)
  }
}

function withoutBlocking(commands: Command[]): Command[] {
  const mayBlock = commands.some(command => /^B[LRZ]/.test(command[0]) || command.includes('BLOCK'))
  return mayBlock && commands[0][0] !== 'MULTI' ? [['MULTI'], ...commands, ['EXEC']] : commands
}

/** Leaves the primary paused, so that nothing expires. */
async function converge(): Promise<void> {
  await primary.client.text('CLIENT', 'PAUSE', 600_000, 'WRITE')
  for (const replica of replicas()) {
    const { proxy, client } = replica
    proxy.target = primary.server.port
    await until('it follows', async () => {
      const fields = await info(client)
      // A promotion can leave it ahead of the new primary.
      if (fields.master_link_halted === '1') await replica.command('REPLICAOF', '127.0.0.1', proxy.port)
      return fields.master_link_status === 'up'
    })
    await caughtUp(primary.client, client)
  }
  await until('all digests agree', async () => {
    return new Set(await Promise.all(members.map(({ client }) => client.text('DEBUG', 'DIGEST')))).size === 1
  })
}

const FAULTS: readonly (() => Promise<void>)[] = [
  () => restart(rng.pick(replicas())),
  () => restart(primary),
  async () => {
    const former = primary
    route()
    primary = rng.pick(replicas())
    await primary.command('REPLICAOF', 'NO', 'ONE')
    await former.command('REPLICAOF', '127.0.0.1', former.proxy.port)
    for (const { client } of replicas())
      await until('it is cut off', async () => (await info(client)).master_link_status === 'down')
    route(primary.server.port)
  },
  async () => {
    await converge()
    await primary.client.text('CLIENT', 'UNPAUSE')
  },
]

t.test(`three servers agree after ${ROUNDS} rounds of faults (SEED=${rng.seed})`, async t => {
  await Promise.all(members.map(member => member.start()))
  route(primary.server.port)
  for (let round = 0; round < ROUNDS; round++) {
    await load()
    await (FAULTS[round] ?? rng.pick(FAULTS))()
  }
  await load()
  await converge()
  route()
  await Promise.all(members.map(({ server }) => server.kill9()))
  const logs = members.flatMap(({ runs }) => runs.flatMap(run => run.output().split('\n')))
  const failures = logs.filter(line => /will be retried|Disconnecting replica|defect/.test(line))
  t.same(
    failures.filter(line => !/closed the connection|ECONNRESET|EPIPE|long argument is missing/.test(line)),
    [],
    'no full sync hides a failure to apply',
  )
  const count = (text: string): number => logs.filter(line => line.includes(text)).length
  t.comment(`${count('Full sync from')} full and ${count('Partial sync from')} partial syncs`)
  // With a clock at 0 nothing expires or falls due.
  const clock = { nowMs: () => 0, nowUs: () => 0, monotonicUs: () => systemClock.monotonicUs() }
  const open = async ({ dir }: Member) => (await startInProcess(t, dir, {}, undefined, { clock })).server
  const expected = await open(primary)
  for (const replica of replicas()) {
    const actual = await open(replica)
    t.doesNotThrow(() => assertSameState(actual, expected))
  }
})
