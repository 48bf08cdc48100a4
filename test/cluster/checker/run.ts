// node --import tsx test/cluster/checker/run.ts: random rounds of the history checker. See docs/internals/testing.md.

import { mkdtempSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Command, Option } from 'commander'
import { Seeded, seeded } from '../../support/seeded.js'
import { smallDisk } from '../../support/small-disk.js'
import type { SmallDisk } from '../../support/small-disk.js'
import type { Teardown } from '../../support/temp-dir.js'
import { withTeardown } from '../harness.js'
import { Checker, FAULTS } from './checker.js'
import type { Round } from './checker.js'
import { DISK_FAULTS, SMALL_DISK_FAULTS } from './disk-faults.js'
import { ETCD_FAULTS } from './etcd-faults.js'
import { RESTORES } from './etcd-restore.js'
import { OTHER_FAULTS, PRIMARY_FAULTS } from './faults.js'
import type { Violation } from './history.js'

const ROUNDS_PER_CHECK = 5
const DISK_MEGABYTES = 64

const command = new Command('node --import tsx test/cluster/checker/run.ts')
  .argument('[directives...]', 'for every node, after --')
  .option('--failovers <n>', 'stop after this many', Number, 300)
  .option('--rounds <n>', 'or after this many rounds', Number, Infinity)
  .option('--shards <n>', 'of three nodes each', Number, 3)
  .option('--seed <n>', 'repeats a sequence of faults', Number, seeded().seed)
  .option('--node-timeout <ms>', 'cluster-node-timeout', Number, 1000)
  .addOption(new Option('--faults <name...>', 'only these, in turn').choices(Object.keys(FAULTS)))
  .option('--moves <share>', 'of rounds that move a slot', Number, 0.3)
  .option('--etcd <share>', 'of rounds with an etcd fault', Number, 0.2)
  .option('--restores <share>', 'of rounds that restore etcd', Number, 0.12)
  .addOption(new Option('--etcd-faults <name...>', 'only these').choices(Object.keys(ETCD_FAULTS)))
  .addOption(new Option('--restore-kinds <name...>', 'only these').choices(Object.values(RESTORES).flat()))
  .option('--keep-logs', 'also after a run that passes')
  .parse()
const options = command.opts()
const random = new Seeded(~options.seed)

function drawFault(hasDisks: boolean): string {
  const share = random.fraction()
  const diskFaults = { ...DISK_FAULTS, ...(hasDisks && SMALL_DISK_FAULTS) }
  return random.pick(Object.keys(share < 0.5 ? PRIMARY_FAULTS : share < 0.7 ? OTHER_FAULTS : diskFaults))
}

function drawKind<T>(kinds: readonly T[]): T {
  const chosen = kinds.filter(kind => options.restoreKinds?.includes(kind))
  return random.pick(chosen.length > 0 ? chosen : kinds)
}

function drawRound(index: number, hasDisks: boolean): Round {
  const restores = random.chance(options.restores)
  const faults = Array.from(
    { length: options.shards },
    (_, shard): string =>
      options.faults?.[(index * options.shards + shard) % options.faults.length] ??
      (restores ? random.pick(Object.keys(PRIMARY_FAULTS)) : drawFault(hasDisks)),
  )
  const move = faults.length > 1 && random.chance((restores ? 2 : 1) * options.moves)
  if (restores && faults.every(name => name in PRIMARY_FAULTS)) {
    const { etcd, snapshot, nodes } = RESTORES
    const restore = { etcd: drawKind(etcd), snapshot: drawKind(snapshot), nodes: drawKind(nodes) }
    return { faults, move, restore }
  }
  const etcd = random.chance(options.etcd)
    ? random.pick<string>(options.etcdFaults ?? Object.keys(ETCD_FAULTS))
    : undefined
  if (etcd !== undefined && faults.length > 1) faults[random.below(faults.length)] = 'none'
  return { faults, etcd, move }
}

/** Undefined where the system allows no mounts. */
async function mountDisks(t: Teardown): Promise<SmallDisk[] | undefined> {
  const disks: SmallDisk[] = []
  const reporter = { ...t, skip: console.log, comment: console.log }
  while (disks.length < 3 * options.shards) {
    const disk = await smallDisk(reporter, DISK_MEGABYTES)
    if (disk === undefined) return undefined
    disks.push(disk)
  }
  return disks
}

function describeTimes(times: number[]): string {
  const sorted = times.toSorted((a, b) => a - b).map(ms => (ms / 1000).toFixed(2))
  return times.length === 0 ? 'not measured' : `median ${sorted[sorted.length >> 1]} s, longest ${sorted.at(-1)} s`
}

async function runRounds(checker: Checker): Promise<Violation[]> {
  let rounds = 0
  const isDone = (): boolean => checker.failovers >= options.failovers || rounds >= options.rounds
  while (!isDone()) {
    await checker.startLoad()
    do {
      await checker.run(drawRound(rounds++, checker.options.disks !== undefined))
    } while (rounds % ROUNDS_PER_CHECK !== 0 && !isDone())
    const violations = await checker.check()
    const { failovers, moves, interruptedMoves, totals, resumeMs, counts } = checker
    console.log(
      `== ${Math.round(process.uptime())} s: ${failovers} failovers in ${rounds} rounds, ` +
        `${moves} moves (${interruptedMoves} hit by a fault); ${totals.added} added, ${totals.delivered} delivered, ` +
        `${totals.acked} acked, ${totals.byPrefix} delivered by prefix; ${violations.length} violations; ` +
        `resume ${describeTimes([...resumeMs.values()].flat())}`,
    )
    console.log(
      `== ${Array.from(counts, ([what, count]) => `${what}: ${count}`)
        .sort()
        .join('; ')}`,
    )
    if (violations.length > 0) return violations
  }
  for (const [name, times] of checker.resumeMs) console.log(`${name}, ${times.length} times: ${describeTimes(times)}`)
  return checker.check(checker.allStreams)
}

function saveLogs({ cluster }: Checker): void {
  const dir = mkdtempSync(join(tmpdir(), 'millrace-checker-'))
  for (const { name, log } of [...cluster.nodes, ...cluster.etcd.members]) writeFileSync(join(dir, `${name}.log`), log)
  writeFileSync(join(dir, 'records'), [...cluster.store.topology.records].map(one => JSON.stringify(one)).join('\n'))
  console.log(`Logs are in ${dir}`)
}

const { seed, shards, nodeTimeout: nodeTimeoutMs } = options
console.log(`seed ${seed}, ${shards} shards, node timeout ${nodeTimeoutMs} ms`)
const passed = await withTeardown(async t => {
  const disks = await mountDisks(t)
  const checker = await Checker.start(t, {
    seed,
    shards,
    nodeTimeoutMs,
    disks,
    prefixGroup: true,
    args: command.args,
    log: console.log,
  })
  const interrupted = new Promise<never>((_, reject) => {
    for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => reject(new Error(signal)))
  })
  const problems: { rule: string; detail: string }[] = await Promise.race([runRounds(checker), interrupted]).catch(
    (error: Error) => [{ rule: 'did not finish', detail: error.message }],
  )
  for (const rule of new Set(problems.map(one => one.rule))) {
    const details = problems.filter(one => one.rule === rule).map(one => one.detail)
    console.log(`${rule}: ${details.length}\n  ${details.slice(0, 5).join('\n  ')}`)
  }
  if (problems.length > 0 || options.keepLogs) saveLogs(checker)
  return problems.length === 0
})
console.log(passed ? '1 passed, 0 failed' : '0 passed, 1 failed')
process.exit(passed ? 0 : 1)
