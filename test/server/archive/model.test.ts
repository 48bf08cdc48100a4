// Random lives of servers that share an archive. A restore gives the state that was asked for, or names the choice
// where the model allows one. ARCHIVE_MODEL_RUNS sets the number of lives of each kind.

import { mkdirSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { hashSlot } from 'millrace-shared/hash-slot'
import { readCatalog } from '../../../src/archive/catalog.js'
import { extractJournal } from '../../../src/archive/extract.js'
import { findPoint } from '../../../src/cli/admin/archive-point.js'
import type { PointFlags } from '../../../src/cli/admin/archive-point.js'
import type { ShardEvidence } from '../../../src/cluster/evidence/shard-evidence.js'
import { SEED, Seeded, sized } from '../../support/seeded.js'
import { SLOW } from '../../support/slow.js'
import { tempDir } from '../../support/temp-dir.js'
import { ModelNode, stateOf, World } from './model.js'
import { history } from './support.js'

const RUNS = Number(process.env.ARCHIVE_MODEL_RUNS ?? sized(12, 25))
const HOUR_MS = 3_600_000
const OFFSETS_MS = [HOUR_MS, -HOUR_MS, 40 * 24 * HOUR_MS, -40 * 24 * HOUR_MS]
const RETENTION_MS = 20_000
const silent = { out: () => undefined, err: () => undefined }

interface Probe {
  readonly flags: PointFlags
  readonly state: string
  /** A refusal that names the flag to choose with is right too. */
  readonly mayRefuse: boolean
}

class Life {
  readonly world: World
  readonly probes: Probe[] = []
  readonly events: string[] = []
  /** The node whose data counts. */
  primary: ModelNode
  isAmbiguous = false
  #values = 0

  constructor(
    archive: string,
    readonly random: Seeded,
  ) {
    this.world = new World(archive)
    this.primary = new ModelNode(this.world)
  }

  get replicas(): ModelNode[] {
    return this.world.nodes.filter(node => node.isRunning && node.primary === this.primary)
  }

  write(node = this.primary, least = 0): void {
    for (let n = this.random.between(least, 3); n > 0; n--) node.write('RPUSH', 'q', `v${++this.#values}`)
  }

  /** Some intervals of writes, each with a time to restore unless the clock is wrong. */
  run(ticks: number): void {
    for (; ticks > 0; ticks--) {
      this.write()
      this.world.nowMs += 20
      if (this.primary.offsetMs === 0) this.probe({ until: String(this.world.nowMs) })
      this.write()
      this.world.tick()
      for (const node of this.world.nodes) if (node.isRunning && this.random.chance(0.1)) node.takeBase()
    }
  }

  probe(flags: PointFlags, mayRefuse = this.isAmbiguous): void {
    this.probes.push({ flags, state: stateOf(this.primary.journal), mayRefuse })
  }

  /** The probes that a restore gets wrong. */
  async mistakes(): Promise<string[]> {
    const found: string[] = []
    for (const { flags, state, mayRefuse } of this.probes) {
      const got = await restored(this.world, flags).catch((error: Error) => `refused: ${error.message}`)
      const isChoice = mayRefuse && /^refused: .*Choose one with --(timeline|shard)/.test(got)
      if (got !== state && !isChoice) found.push(`${JSON.stringify(flags)} gave "${got}" for "${state}"`)
    }
    return found.slice(0, 1).map(text => `seed ${this.random.seed}, after ${this.events.join(', ')}: ${text}`)
  }
}

async function restored({ archive, journals }: World, flags: PointFlags): Promise<string> {
  const [{ timeline, end, fault }] = (await findPoint(archive, flags, silent, { key: 'q', database: 0 })).routes
  if (fault !== undefined) throw fault
  if (flags.until === 'latest') {
    const base = timeline.bases.findLast(({ sequence }) => sequence <= end)!
    extractJournal(join(archive, '.journal'), base, timeline.segments, end, () => undefined)
    rmSync(join(archive, '.journal'), { recursive: true })
  }
  return stateOf(journals.get(timeline.name)!.slice(0, end - 1))
}

function wrongClock(life: Life, node: ModelNode, meanwhile = () => life.run(life.random.between(0, 3))): void {
  node.offsetMs = life.random.pick(OFFSETS_MS)
  life.write()
  meanwhile()
  node.offsetMs = 0
  life.write()
  life.world.tick()
}

function failover(life: Life): void {
  const [old, next] = [life.primary, life.random.pick(life.replicas)]
  const others = life.replicas.filter(node => node !== next)
  life.write()
  if (life.random.chance(0.5)) for (const node of life.replicas) node.replicate()
  life.write()
  if (life.random.chance(0.5)) old.ship()
  old.stop(life.random.chance(0.3))
  life.primary = next
  next.promote()
  for (const node of others) node.follow(next)
  life.write(next, 1)
  life.world.tick()
  if (life.random.chance(0.6)) old.follow(next)
  else new ModelNode(life.world, next).replicate()
}

const EVENTS: Record<string, (life: Life) => void> = {
  failover,
  'a failover under a wrong clock': life => {
    const [next] = life.replicas
    for (const node of life.replicas.slice(1)) node.stop(false)
    wrongClock(life, next, () => failover(life))
  },
  'a drill'(life) {
    const node = life.random.pick(life.replicas)
    node.promote()
    life.write(node)
    life.world.tick()
    node.follow(life.primary)
    life.world.tick()
    if (life.random.chance(0.5)) return
    node.stop(life.random.chance(0.5))
    new ModelNode(life.world, life.primary).replicate()
  },
  'a wrong clock': life => wrongClock(life, life.random.pick([life.primary, ...life.replicas])),
  'a restart'(life) {
    life.primary.stop(life.random.chance(0.5))
    life.world.nowMs += life.random.pick([100, 30_000])
    life.primary.isRunning = true
    life.world.tick()
  },
  'a restored server takes over'(life) {
    const { journal } = life.primary
    for (const node of [life.primary, ...life.replicas]) node.stop(true)
    life.world.nowMs += 5000
    life.primary = new ModelNode(life.world, undefined, journal.slice(0, life.random.between(1, journal.length)))
    life.write(life.primary, 1)
    new ModelNode(life.world, life.primary).replicate()
  },
}

async function eachLife(t: Parameters<typeof tempDir>[0], live: (life: Life) => Promise<string[]>): Promise<string[]> {
  const [root, found] = [tempDir(t), [] as string[]]
  for (let run = 0; run < RUNS && found.length < 5; run++) {
    const archive = join(root, String(run))
    mkdirSync(archive)
    const random = new Seeded((SEED + run * 7919) >>> 0)
    random.fraction()
    found.push(...(await live(new Life(archive, random))))
    rmSync(archive, { recursive: true })
  }
  return found
}

function randomEvents(life: Life, count: number): void {
  life.write(life.primary, 1)
  for (let n = life.random.between(1, 2); n > 0; n--) new ModelNode(life.world, life.primary).replicate()
  for (life.run(4); count > 0; count--) {
    const name = life.random.pick(Object.keys(EVENTS))
    life.events.push(name)
    EVENTS[name](life)
    life.world.tick()
    life.run(life.random.between(1, 3))
  }
}

t.test(`promotions, restores and clock steps (SEED=${SEED})`, SLOW, async t => {
  const found = await eachLife(t, life => {
    randomEvents(life, life.random.between(1, 5))
    // The primary dies with records that only a replica archives.
    life.write()
    life.random.pick(life.replicas).replicate()
    life.primary.stop(false)
    life.world.tick()
    life.probe({ until: 'latest' })
    return life.mistakes()
  })
  t.same(found, [])
})

t.test('empty restarts and shared folders', async t => {
  const found = await eachLife(t, life => {
    randomEvents(life, life.random.between(0, 2))
    const isShared = (life.isAmbiguous = life.random.chance(0.5))
    life.events.push(isShared ? 'another server' : 'an empty restart')
    if (!isShared) life.primary.stop(life.random.chance(0.5))
    life.world.nowMs += 100
    const other = new ModelNode(life.world)
    life.write(other, Number(isShared))
    if (!isShared && life.random.chance(0.5)) for (const node of life.replicas) node.follow(other)
    for (let n = 0; n < 3; n++) {
      if (isShared) life.run(1)
      else life.world.tick()
      life.write(other)
    }
    life.probe({ until: 'latest' }, true)
    if (isShared) life.probe({ until: 'latest', timeline: life.primary.timeline }, false)
    return life.mistakes()
  })
  t.same(found, [])
})

t.test('pruning under a wrong clock keeps the retention, and no more for long', SLOW, async t => {
  const found = await eachLife(t, async life => {
    const { world, primary, random } = life
    const live = (ticks: number): void => {
      for (; ticks > 0; ticks--) {
        life.run(1)
        if (world.nowMs % 5000 < 1000) primary.takeBase()
        if (random.chance(0.3) || primary.offsetMs !== 0) primary.prune(RETENTION_MS)
      }
    }
    const recent = (): Promise<string[]> => {
      const kept = life.probes.filter(({ flags }) => Number(flags.until) >= world.nowMs - RETENTION_MS)
      life.probes.splice(0, Infinity, ...kept)
      return life.mistakes()
    }
    live(random.between(5, 30))
    wrongClock(life, primary, () => live(random.between(1, 4)))
    live(2)
    const early = await recent()
    live(30)
    primary.prune(RETENTION_MS)
    const [{ segments }] = readCatalog(world.archive)
    return [...early, ...(await recent()), ...(segments.length > 30 ? [`seed ${random.seed} kept too much`] : [])]
  })
  t.same(found, [])
})

function evidenceOf(shard: string, owner: string, revision: number, target?: string): ShardEvidence {
  const ranges = [{ from: hashSlot('q'), to: hashSlot('q'), shard: owner }]
  const move = target && { source: owner, target, slots: [] }
  return { shard: { id: shard }, map: { generation: 0, revision, ranges }, move } as unknown as ShardEvidence
}

t.test('slot moves', SLOW, async t => {
  const found = await eachLife(t, async life => {
    const { world, random } = life
    const primaries = [life.primary, new ModelNode(world)]
    const replicas = primaries.map(primary => new ModelNode(world, primary))
    const deletions: { state: string; ms: number }[] = []
    let [owner, revision] = [0, 1]
    const announce = (target?: number): void => {
      world.nowMs += 3
      for (const [i, node] of [...primaries, ...replicas].entries()) {
        node.note(evidenceOf(`s${i % 2}`, `s${owner}`, revision, target === undefined ? undefined : `s${target}`))
      }
    }
    announce()
    for (let step = random.between(2, 5); step > 0; step--) {
      world.tick()
      if (random.chance(0.3)) wrongClock(life, life.primary)
      life.run(2)
      if (random.chance(0.7)) {
        deletions.push({ state: stateOf(life.primary.journal), ms: world.nowMs + 3 })
        life.primary.write(random.pick(['DEL', 'UNLINK']), 'q')
      }
      life.write(life.primary, 1)
      const [source, target] = [primaries[owner], primaries[1 - owner]]
      announce(1 - owner)
      target.write('UNLINK', 'q')
      for (const value of stateOf(source.journal).split(' ')) target.write('RPUSH', 'q', value)
      life.probe({ until: String(world.nowMs) })
      ;[owner, revision, life.primary] = [1 - owner, revision + 1, target]
      announce()
      source.write('UNLINK', 'q')
    }
    life.run(2)
    life.probe({ until: 'latest' })
    const listed = (await history(world.archive, '--key', 'q')).sort((a, b) => a.timeMs - b.timeMs)
    if (String(listed.map(({ timeMs }) => timeMs)) !== String(deletions.map(({ ms }) => ms))) {
      return [`seed ${random.seed}: history lists ${JSON.stringify(listed)}`]
    }
    for (const [i, { record, timeline }] of listed.entries()) {
      const [beforeRecord, { state }] = [String(record), deletions[i]]
      life.probes.push({ flags: { beforeRecord }, state, mayRefuse: true })
      life.probes.push({ flags: { beforeRecord, timeline }, state, mayRefuse: false })
    }
    return life.mistakes()
  })
  t.same(found, [])
})
