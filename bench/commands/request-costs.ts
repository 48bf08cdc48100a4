// What the main thread spends on a plain request once V8 has compiled its code: instructions outside the kernel, which
// callgrind counts, bytes on the heap, and the distinct functions that run. Unlike times, these figures hardly depend
// on the machine or its load.

import { execFileSync } from 'node:child_process'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { Peer } from '../harness/peer.js'
import { encode, WireClient } from '../harness/wire-client.js'

/** `iteration` is an add that has an event-loop iteration to itself, as `ping` has. The others are pipelined. */
export const REQUESTS = ['ping', 'add', 'read', 'ack', 'iteration'] as const
export type RequestName = (typeof REQUESTS)[number]
/** For one request. */
export type Costs = Partial<Record<RequestName, number>>

/** Background work would be counted too. */
const QUIET = '--checkpoint-interval 100000 --checkpoint-replay-records 0 --slowlog-log-slower-than -1'.split(' ')
const PIPELINE = 100
const BATCHES = 20
/** Of reads and of acknowledgements. With fewer, a timer of the server would change a figure by a quarter. */
const MEASURED_BATCHES = 10
const WARM_UP_ROUNDS = 16
/** The least of so many rounds counts, because the others may include a collection or a compilation. */
const ROUNDS = 3
const SINGLE_REQUESTS = 2000
/** A function counts if it runs for most requests. */
const CALLS_MIN = 0.9 * SINGLE_REQUESTS
const BODY = 'x'.repeat(100)

class Meter extends Peer {
  constructor() {
    super('millrace', 'no', QUIET, process.execPath)
  }
}

class Callgrind extends Meter {
  /** A data directory must be empty at first, so the counts lie beside it. */
  readonly #folder = mkdtempSync(`${this.dir}-`)
  #dumps = 0

  protected override commandLine(): [string, string[]] {
    const [program, args] = super.commandLine()
    const flags = ['--tool=callgrind', '--instr-atstart=no', '--separate-threads=yes', '--smc-check=all-non-file']
    return ['valgrind', [...flags, `--callgrind-out-file=${join(this.#folder, 'counts')}`, program, ...args]]
  }

  override async remove(): Promise<void> {
    await super.remove()
    rmSync(this.#folder, { recursive: true, force: true })
  }

  control(...args: string[]): void {
    execFileSync('callgrind_control', [...args, String(this.pid)], { stdio: 'ignore' })
  }

  /** Since the last call. */
  instructions(): number {
    this.control('--dump')
    return Number(/^totals: (\d+)/m.exec(readFileSync(join(this.#folder, `counts.${++this.#dumps}-01`), 'latin1'))![1])
  }
}

/** A server with a preloaded file, which prints a report on each SIGWINCH. */
class Probe extends Meter {
  #turn = 0

  constructor(private readonly file: string) {
    super()
  }

  protected override environment(): NodeJS.ProcessEnv {
    const path = fileURLToPath(new URL(this.file, import.meta.url))
    return { ...process.env, NODE_OPTIONS: `--require ${JSON.stringify(path)}`, CALLS_MIN: `${CALLS_MIN}` }
  }

  /** Of the time since the last call. */
  async report(): Promise<number> {
    const line = new RegExp(`^report ${++this.#turn}: (-?\\d+)\n`, 'm')
    process.kill(this.pid, 'SIGWINCH')
    while (!line.test(this.log) && process.kill(this.pid, 0)) await sleep(5)
    return Number(line.exec(this.log)![1])
  }
}

/** Sends the same requests in every round. The reads and acknowledgements keep the PEL short. */
class Load {
  #added = 0
  #acknowledged = 0

  constructor(private readonly client: WireClient) {}

  async #send(requests: () => Buffer): Promise<void> {
    await this.client.send(Buffer.concat(Array.from({ length: PIPELINE }, requests)), PIPELINE)
  }

  /** @param spent what the server has spent since the last call */
  async round(spent: () => number | Promise<number>): Promise<Costs> {
    const [single, count] = [encode('XADD', 'other', '*', 'b', BODY), PIPELINE * BATCHES]
    const add = () => this.#send(() => encode('XADD', 'q', `${++this.#added}-0`, 'b', BODY))
    const read = () => this.#send(() => encode('XREADGROUP', 'GROUP', 'g', 'w', 'COUNT', 1, 'STREAMS', 'q', '>'))
    const ack = () => this.#send(() => encode('XACK', 'q', 'g', `${++this.#acknowledged}-0`))
    const each = async (times: number, work: () => Promise<unknown>): Promise<number> => {
      for (let i = 0; i < times; i++) await work()
      return await spent()
    }
    await spent()
    const costs = { add: (await each(BATCHES, add)) / count, read: 0, ack: 0, iteration: 0, ping: 0 }
    for (let i = MEASURED_BATCHES; i < BATCHES; i++) await read().then(ack)
    await spent()
    costs.read = (await each(MEASURED_BATCHES, read)) / (MEASURED_BATCHES * PIPELINE)
    costs.ack = (await each(MEASURED_BATCHES, ack)) / (MEASURED_BATCHES * PIPELINE)
    costs.iteration = (await each(count / 2, () => this.client.send(single, 1))) / (count / 2)
    costs.ping = (await each(count / 2, () => this.client.send(encode('PING'), 1))) / (count / 2)
    return costs
  }
}

async function leastCosts(peer: Peer, begin: () => void, spent: () => number | Promise<number>): Promise<Costs> {
  const client = await WireClient.connect(peer.port)
  await client.send(encode('XGROUP', 'CREATE', 'q', 'g', 0, 'MKSTREAM'), 1)
  const load = new Load(client)
  for (let i = 0; i < WARM_UP_ROUNDS; i++) await load.round(() => 0)
  begin()
  const rounds: Costs[] = []
  for (let i = 0; i < ROUNDS; i++) rounds.push(await load.round(spent))
  client.close()
  const least = (name: RequestName) => [name, Math.round(Math.min(...rounds.map(costs => costs[name]!)))]
  return Object.fromEntries(REQUESTS.map(least)) as Costs
}

/** Needs valgrind. */
export function countInstructions(): Promise<Costs> {
  const server = new Callgrind()
  const begin = () => server.control('--instr=on')
  return server.use(() => leastCosts(server, begin, () => server.instructions()))
}

export function countAllocatedBytes(): Promise<Costs> {
  const server = new Probe('heap-probe.cjs')
  return server.use(() =>
    leastCosts(
      server,
      () => undefined,
      () => server.report(),
    ),
  )
}

/** From the socket to the reply, for requests that come one by one. */
export function countFunctions(): Promise<Costs> {
  const server = new Probe('function-probe.cjs')
  return server.use(async () => {
    const client = await WireClient.connect(server.port)
    const functionsOf = async (request: (i: number) => Buffer): Promise<number> => {
      await server.report()
      for (let i = 1; i <= SINGLE_REQUESTS; i++) await client.send(request(i), 1)
      return server.report()
    }
    await client.send(encode('XGROUP', 'CREATE', 'q', 'g', 0, 'MKSTREAM'), 1)
    // The stream leaves its packed form.
    await functionsOf(i => encode('XADD', 'q', `${i}-0`, 'b', BODY))
    const costs = {
      ping: await functionsOf(() => encode('PING')),
      add: await functionsOf(() => encode('XADD', 'q', '*', 'b', BODY)),
      read: await functionsOf(() => encode('XREADGROUP', 'GROUP', 'g', 'w', 'COUNT', 1, 'STREAMS', 'q', '>')),
      ack: await functionsOf(i => encode('XACK', 'q', 'g', `${i}-0`)),
    }
    client.close()
    return costs
  })
}
