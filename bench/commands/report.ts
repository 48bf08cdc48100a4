// The tables of a run in Markdown.

import { execFileSync } from 'node:child_process'
import { cpus, release, totalmem } from 'node:os'
import { table } from '../harness/output.js'
import type { PeerName } from '../harness/peer.js'
import { referenceProgram } from '../harness/programs.js'
import { compare, joined } from './comparison.js'
import type { Result } from './sampling.js'

function compact(n: number): string {
  return n >= 100 ? Math.round(n).toLocaleString('en') : n.toPrecision(3)
}
const percent = (share: number) => `${Math.round(share * 100)} %`
const megabytes = (bytes: number) => (bytes === 0 ? '-' : `${compact(bytes / 1e6)} MB`)

export function machine(): string {
  return `${cpus().length} x ${cpus()[0]?.model ?? 'unknown processor'}`
}

/** Machine and versions, in one line. */
export function setting(): string {
  const redis = execFileSync(referenceProgram(), ['--version'], { encoding: 'utf8' }).trim()
  const memory = Math.round(totalmem() / 2 ** 30)
  return `${machine()}, ${memory} GiB, Linux ${release()}, Node.js ${process.version}; ${redis}.`
}

/** Machine, versions and conditions, in a few lines. */
export function conditions(peer: PeerName, rounds: number): string {
  return [
    setting(),
    peer === 'redis'
      ? 'Both with an append-only log and the fsync policy named in the row, on the same disk;'
      : `Compared with the server at ${peer}, configured by whoever runs it;`,
    `medians of ${rounds} rounds in which the servers take turns; fresh processes and folders for each row.`,
    'CPU is the time of all threads and children of the server per operation. Spread is that of the two ratios;',
    '"all rounds" has them of the sums, with what a median leaves out, such as a checkpoint or a rewrite.',
    '"load" is the share of a core that making the load took: near 100 % the client sets the pace.',
    '"stolen" is the share of the time in which the host ran other guests on a core that had work.',
  ].join('\n')
}

export function speedTable(results: readonly Result[], peerName: string): string {
  const head = ['row', `${peerName} /s`, 'Millrace /s', 'throughput ratio', `${peerName} CPU µs`, 'Millrace CPU µs']
  const lines = results.map(result => {
    const { peer, millrace, throughputRatio, cpuRatio, throughputRatioSpread, cpuRatioSpread } = compare(result)
    const all = compare({ peer: [joined(result.peer)], millrace: [joined(result.millrace)] })
    return [
      `${result.row.name} (per ${result.row.unit})`,
      compact(peer.perSecond),
      compact(millrace.perSecond),
      `**${throughputRatio.toFixed(2)}**`,
      cpuRatio === undefined ? '-' : compact(peer.cpuUs),
      compact(millrace.cpuUs),
      cpuRatio === undefined ? '-' : cpuRatio.toFixed(2),
      `${percent(throughputRatioSpread)}, ${percent(cpuRatioSpread)}`,
      `${all.throughputRatio.toFixed(2)}, ${all.cpuRatio?.toFixed(2) ?? '-'}`,
    ]
  })
  return table([...head, 'CPU ratio', 'spread', 'all rounds'], lines)
}

/** Latencies, memory, disk, how busy the client was, and the host. */
export function costTable(results: readonly Result[], peerName: string): string {
  const names = ['p50 ms', 'p99 ms', 'RssAnon', 'disk', 'load', 'stolen']
  const head = ['row', ...names.flatMap(name => [`${peerName} ${name}`, `Millrace ${name}`])]
  const lines = results.map(result => {
    const { peer, millrace } = compare(result)
    return [
      result.row.name,
      compact(peer.p50Ms),
      compact(millrace.p50Ms),
      compact(peer.p99Ms),
      compact(millrace.p99Ms),
      megabytes(peer.rssAnonBytes),
      megabytes(millrace.rssAnonBytes),
      megabytes(peer.diskBytes),
      megabytes(millrace.diskBytes),
      percent(peer.loadShare),
      percent(millrace.loadShare),
      percent(peer.stolenShare),
      percent(millrace.stolenShare),
    ]
  })
  return table(head, lines)
}

/** What each row does. */
export function legend(results: readonly Result[]): string {
  return results.map(({ row: { name, what } }) => `- \`${name}\`: ${what}`).join('\n')
}
