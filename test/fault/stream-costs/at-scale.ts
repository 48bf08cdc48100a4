// Sends the requests of the sweep to a server with the smallest documented memory limit, on streams of ten million
// entries. Prints each request that makes another client wait for over 100 ms, and fails if the server ends.
//
//   node --import tsx test/fault/stream-costs/at-scale.ts [--shape REGEX] [--request REGEX] [--scale FRACTION]

import { cpSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { connect } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import { dataLimit } from '../../support/data-limit.js'
import { encodeCommand, RespClient } from '../../support/resp-client.js'
import { startServer } from '../../support/start-server.js'
import { requestsFor } from './requests.js'
import { SHAPES, waitOf } from './shapes.js'
import type { Shape } from './shapes.js'

const WAIT_MS_MAX = 100
const LIMIT_BYTES = 512 * 2 ** 20
/** These leave a stream that later requests would not find as its shape describes it. */
const RESHAPES = /^X(GROUP (DESTROY|SETID)|CFGSET|CFGRESTORE|JOBSET|SETID|TENANT|CANCEL|NACK .*DELAY|MNACK)/

const text = { type: 'string', default: '' } as const
const { values } = parseArgs({ options: { shape: text, request: text, scale: { type: 'string', default: '1' } } })

/** Discards the reply unparsed, and gives its start. A blocked command ends by its own timeout. */
function send(port: number, line: string): Promise<string> {
  const socket = connect(port, '127.0.0.1').setEncoding('latin1')
  let [head, tail] = ['', '']
  socket.write(Buffer.concat([encodeCommand(line.split(' ')), encodeCommand(['PING'])]))
  return new Promise<string>((resolve, reject) => {
    socket.on('data', (chunk: string) => {
      head ||= chunk.slice(0, 30).split('\r')[0]
      tail = (tail + chunk.slice(-7)).slice(-7)
      if (tail === '+PONG\r\n') resolve(head)
    })
    socket.on('error', reject).on('close', () => reject(new Error(`the connection closed during ${line}`)))
  }).finally(() => socket.destroy())
}

/** The longest PING while `work` runs, and the most CPU time that the server's main thread used during one. */
async function longestWait(
  probe: RespClient,
  pid: number,
  work: Promise<unknown>,
): Promise<{ waitMs: number; cpuMs: number }> {
  const cpuNowMs = (): number => Number(readFileSync(`/proc/${pid}/schedstat`, 'latin1').split(' ')[0]) / 1e6
  const longest = { waitMs: 0, cpuMs: 0 }
  const ended = work.then(
    () => true,
    () => true,
  )
  do {
    const [began, cpuBefore] = [performance.now(), cpuNowMs()]
    await probe.text('PING')
    longest.waitMs = Math.max(longest.waitMs, performance.now() - began)
    longest.cpuMs = Math.max(longest.cpuMs, cpuNowMs() - cpuBefore)
  } while (!(await Promise.race([ended, sleep(1, false)])))
  return longest
}

async function run(shape: Shape, top: string): Promise<void> {
  const size = Math.round((shape.sizes[1] * Number(values.scale)) / 10) * 10
  const [template, dir] = [join(top, 'template'), join(top, 'data')]
  const through = ['prlimit', dataLimit(LIMIT_BYTES)]
  const args = ['--memory-budget', '256mb']
  const filled = await startServer({ dir: template, through, args })
  await shape.fill(await RespClient.connect(filled.port), size)
  await filled.stop()
  const requests = requestsFor(shape.length(size)).filter(({ line }) => new RegExp(values.request).test(line))
  let peakMib = 0
  while (requests.length > 0) {
    rmSync(dir, { recursive: true, force: true })
    cpSync(template, dir, { recursive: true })
    const server = await startServer({ dir, through, args })
    const clients = await Promise.all(
      Array.from({ length: 1 + (shape.readers?.(size) ?? 0) }, () => RespClient.connect(server.port)),
    )
    clients.slice(1).forEach((client, i) => void client.text(...waitOf(i)).catch(() => undefined))
    // The first request must not be charged with the readers' arrival.
    while (!(await clients[0].text('INFO', 'clients')).includes(`blocked_clients:${clients.length - 1}\r`))
      await sleep(20)
    for (let isReshaped = false; requests.length > 0 && !isReshaped;) {
      const { line, isWhole } = requests.shift()!
      const began = performance.now()
      const reply = send(server.port, line)
      const { waitMs, cpuMs } = await longestWait(clients[0], server.pid, reply)
      const head = await reply
      peakMib = Math.max(peakMib, server.residentBytes() / 2 ** 20)
      if (waitMs > WAIT_MS_MAX || head.startsWith('-OOM')) {
        const [waited, used, took] = [waitMs, cpuMs, performance.now() - began].map(Math.round)
        console.log(`  ${line}: waited ${waited} ms (${used} of CPU), took ${took} ms, reply ${head}`)
      }
      const reads = /^X(RANGE|REVRANGE|READ|PENDING|INFO) /.test(line)
      isReshaped = !head.startsWith('-') && !reads && (isWhole || RESHAPES.test(line) || / ACKED/.test(line))
    }
    for (const client of clients) client.close()
    await server.kill9()
  }
  console.log(`  at most ${Math.round(peakMib)} MiB after a request`)
}

for (const shape of SHAPES.filter(({ name }) => new RegExp(values.shape).test(name))) {
  console.log(shape.name)
  const top = mkdtempSync(join(tmpdir(), 'millrace-costs-'))
  try {
    await run(shape, top)
  } finally {
    rmSync(top, { recursive: true, force: true })
  }
}
process.exit(0)
