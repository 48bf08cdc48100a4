// Start-up time and anonymous memory with N entries in 1,000 streams, after kill -9 and after a clean stop; and with
// many keys.

import { PAIR } from '../harness/alternate.js'
import { table } from '../harness/output.js'
import { Peer } from '../harness/peer.js'
import { encode, sendInBatches, WireClient } from '../harness/wire-client.js'
import { fill, V16 } from './rows/rows.js'

export interface Restart {
  peer: string
  entries: number
  rssAnonLoadedBytes: number
  rssAnonRestartedBytes: number
  diskBytes: number
  killedMs: number
  /** From then on, until one stream has told its right length, and until all have: appends are replayed late. */
  firstStreamMs: number
  allStreamsMs: number
  cleanMs: number
  /** Processor time of all threads until then: what a busy machine leaves alone. */
  killedCpuS: number
  cleanCpuS: number
}

const STREAMS = 1000
const KEYS_AT_ONCE = 10_000

async function askLengths(port: number, length: number): Promise<{ firstStreamMs: number; allStreamsMs: number }> {
  const beganMs = performance.now()
  const client = await WireClient.connect(port)
  const ms: number[] = []
  for (let stream = STREAMS - 1; stream >= 0; stream--) {
    await client.send(encode('XLEN', `stream:${stream}`), 1)
    if (String(client.last) !== `:${length}\r\n`) throw new Error(`stream ${stream} has ${String(client.last)}`)
    ms.push(performance.now() - beganMs)
  }
  client.close()
  return { firstStreamMs: ms[0], allStreamsMs: ms[STREAMS - 1] }
}

/** Redis keeps its automatic AOF rewrite, so it loads a snapshot and the commands that followed it. */
export async function restartFigures(peer: Peer, entries: number): Promise<Omit<Restart, 'peer'>> {
  const length = Math.ceil(entries / STREAMS)
  await fill(peer.port, STREAMS, length)
  const rssAnonLoadedBytes = peer.rssAnonBytes()
  await peer.crash()
  const killedMs = await peer.start()
  const killedCpuS = peer.cpuSeconds()
  const asked = await askLengths(peer.port, length)
  const rssAnonRestartedBytes = peer.rssAnonBytes()
  await peer.end('SIGTERM')
  const cleanMs = await peer.start()
  const times = { killedMs, cleanMs, killedCpuS, cleanCpuS: peer.cpuSeconds(), ...asked }
  return { entries, rssAnonLoadedBytes, rssAnonRestartedBytes, diskBytes: peer.diskBytes(), ...times }
}

export async function measureRestart(entries: number, progress: (text: string) => void): Promise<Restart[]> {
  const results: Restart[] = []
  for (const name of PAIR) {
    progress(`restart with ${entries} entries: ${name}`)
    results.push({ peer: name, ...(await new Peer(name, 'everysec').use(peer => restartFigures(peer, entries))) })
  }
  return results
}

/** A table of the times from a clean stop to the first answer with so many strings, three starts of each server. */
export async function measureDirectoryStart(keys: number): Promise<string> {
  const rows: string[][] = []
  for (const name of ['redis', 'millrace'] as const) {
    await new Peer(name, 'everysec').use(async peer => {
      await sendInBatches(peer.port, keys, KEYS_AT_ONCE, i => [encode('SET', `key:${i}`, V16)])
      const ms: number[] = []
      while (ms.length < 3) {
        await peer.end('SIGTERM')
        ms.push(Math.round(await peer.start()))
      }
      rows.push([name, ms.join(', ')])
    })
  }
  return table([`start with ${keys.toLocaleString('en')} strings`, 'ms'], rows)
}

export function restartTable(restarts: readonly Restart[]): string {
  const mb = (bytes: number) => `${Math.round(bytes / 1e6).toLocaleString('en')} MB`
  const s = (n: number) => `${n.toFixed(2)} s`
  const ms = (n: number) => `${Math.round(n).toLocaleString('en')} ms`
  return [
    `Start with ${restarts[0].entries.toLocaleString('en')} entries in ${STREAMS.toLocaleString('en')} streams ` +
      '(time until PING is answered):',
    '',
    table(
      [
        'server',
        'after kill -9 (CPU)',
        'then XLEN of one, of all',
        'after a clean stop (CPU)',
        'RssAnon loaded',
        'RssAnon restarted',
        'disk',
      ],
      restarts.map(r => [
        r.peer,
        `${ms(r.killedMs)} (${s(r.killedCpuS)})`,
        `${ms(r.firstStreamMs)}, ${ms(r.allStreamsMs)}`,
        `${ms(r.cleanMs)} (${s(r.cleanCpuS)})`,
        ...[r.rssAnonLoadedBytes, r.rssAnonRestartedBytes, r.diskBytes].map(mb),
      ]),
    ),
  ].join('\n')
}
