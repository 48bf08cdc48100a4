// Sends requests to a server with the smallest budget, under the memory limit that the manual gives for it. After each
// request that did much work, the server is killed and must start again, so the next one finds its data cold.

import { once } from 'node:events'
import { cpSync, mkdtempDisposableSync, readFileSync, rmSync } from 'node:fs'
import { connect, createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { encodeCommand, RespClient } from '../../support/resp-client.js'
import { startServer } from '../../support/start-server.js'
import { isIntact, lineOf, requestsOn, shapeOf } from './requests.js'
import type { Request } from './requests.js'
import type { LargeValue } from './values.js'

export const BUDGET_MIB = 256
const LIMIT = `--data=${(2 * BUDGET_MIB + 600) * 2 ** 20}`
/** A request that takes less CPU time has not warmed the cache, and has journaled little. */
const LIGHT_MS = 25
/** A blocked command gets this long. */
const BLOCKED_MS = 50

export interface Outcome {
  readonly request: Request
  /** The first line of the reply. */
  readonly reply: string
  /** The most CPU time that the main thread took while one PING of another client waited. */
  readonly pauseMs: number
  readonly peakMib: number
}

/** Discards the reply unparsed, and gives its first line. */
function send(port: number, words: readonly string[]): Promise<string> {
  const socket = connect(port, '127.0.0.1').setEncoding('latin1')
  let [head, tail] = ['', '']
  socket.write(
    Buffer.concat([
      encodeCommand(['CLIENT', 'SETNAME', 'swept']),
      encodeCommand(words),
      encodeCommand(['ECHO', 'the-end']),
    ]),
  )
  return new Promise<string>((resolve, reject) => {
    socket.on('data', (chunk: string) => {
      if (head.length < 200) head += chunk.slice(0, 200)
      tail = (tail + chunk.slice(-9)).slice(-9)
      if (tail === 'the-end\r\n') resolve(head.split('\r\n')[1])
    })
    socket.on('error', reject).on('close', () => reject(new Error('the server closed the connection')))
  }).finally(() => socket.destroy())
}

class LimitedServer {
  static async start(dir: string): Promise<LimitedServer> {
    const server = await startServer({ dir, through: ['prlimit', LIMIT], args: ['--memory-budget', `${BUDGET_MIB}mb`] })
    return new LimitedServer(server, await RespClient.connect(server.port))
  }

  constructor(
    readonly process: Awaited<ReturnType<typeof startServer>>,
    readonly client: RespClient,
  ) {}

  get cpuMs(): number {
    const { pid } = this.process
    return Number(readFileSync(`/proc/${pid}/task/${pid}/schedstat`, 'latin1').split(' ')[0]) / 1e6
  }

  async measure(request: Request): Promise<Outcome> {
    const reply = send(this.process.port, request.words)
    const ended = Promise.allSettled([reply])
    let [pauseMs, peakMib, unblockAt] = [0, 0, performance.now() + BLOCKED_MS]
    do {
      const before = this.cpuMs
      await this.client.text('PING')
      pauseMs = Math.max(pauseMs, this.cpuMs - before)
      peakMib = Math.max(peakMib, this.process.residentBytes() / 2 ** 20)
      if (performance.now() < unblockAt) continue
      unblockAt = performance.now() + BLOCKED_MS
      const blocked = /id=(\d+) .*name=swept .*flags=b/.exec(await this.client.text('CLIENT', 'LIST'))
      if (blocked !== null) await this.client.text('CLIENT', 'UNBLOCK', blocked[1])
    } while (!(await Promise.race([ended, sleep(1, false)])))
    return { request, reply: await reply, pauseMs, peakMib }
  }

  async kill(): Promise<void> {
    this.client.close()
    await this.process.kill9()
  }
}

/** Rejects, with the request and the server's log, if the server ends or does not start again. */
export async function* sweepUnderLimit(
  value: LargeValue,
  size: number,
  select: (requests: Request[]) => Request[],
): AsyncGenerator<Outcome> {
  using top = mkdtempDisposableSync(join(tmpdir(), 'millrace-sweep-'))
  await using sink = createServer(socket => socket.on('error', () => {}).resume()).listen(0, '127.0.0.1')
  await once(sink, 'listening')
  const [template, dir] = [join(top.path, 'template'), join(top.path, 'data')]
  let server = await LimitedServer.start(template)
  let line = `the filling of ${value.name}`
  const restore = async (): Promise<void> => {
    await server.kill()
    rmSync(dir, { recursive: true, force: true })
    cpSync(template, dir, { recursive: true })
    server = await LimitedServer.start(dir)
  }
  try {
    await value.fill(server.client, size)
    const filled = await shapeOf(server.client)
    await server.process.stop()
    await restore()
    // The first use of a stream indexes the names of its parts. That is measured once, and not with each request.
    const opening = value.type === 'stream' ? ['XPENDING s g - + 1 ann', 'XINFO STREAM s', 'MEMORY USAGE s'] : []
    for (const text of opening)
      yield await server.measure({ command: 'opening', words: (line = text).split(' '), isMain: true })
    for (const request of select(requestsOn(value, value.length(size), sink.address().port))) {
      line = lineOf(request)
      const beforeMs = server.cpuMs
      const outcome = await server.measure(request)
      yield outcome
      const isHeavy = server.cpuMs - beforeMs > LIGHT_MS
      const isKept = await isIntact(server.client, filled, request, outcome.reply)
      if (isKept && !isHeavy) continue
      if (isHeavy) {
        await server.kill()
        server = await LimitedServer.start(dir)
        // Deferred effects have run by the end of a checkpoint.
        if (!isKept && (await server.client.text('SAVE')) !== '+OK\r\n')
          throw new Error('no checkpoint after the restart')
      }
      if (!isKept) await restore()
      await server.client.lines(opening)
    }
  } catch (error) {
    throw new Error(`${line}: ${error.message}\n${server.process.output().slice(-2000)}`, { cause: error })
  } finally {
    await server.kill()
  }
}
