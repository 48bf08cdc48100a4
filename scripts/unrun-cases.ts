// node --import tsx scripts/unrun-cases.ts RECORD…: prints, one to a line, the test cases that some of these runs of
// npm test skipped or left out and none of them ran.

import { readFileSync } from 'node:fs'

/** What one run did. A name is the file and the titles down to the test, joined by ' > '. */
export interface RunRecord {
  /** The tests without subtests that passed. */
  readonly passed: string[]
  /** The other tests that ran: those that failed, and those with subtests, which have entries of their own. */
  readonly entered: string[]
  readonly skipped: Skip[]
  /** The slow tests of a quick run, or the quick tests of a slow run. */
  readonly leftOut: Skip[]
}

interface Skip {
  readonly name: string
  /** The test that reported the skip, unless a whole test skipped itself with an empty plan. */
  readonly parent?: string
  readonly reason: string
}

/** Returns a function that tells whether this run did what another run skipped. */
function coverageOf(record: RunRecord): (skip: Skip) => boolean {
  const passed = new Set(record.passed)
  const entered = new Set(record.entered)
  const skipped = new Set(record.skipped.map(({ name }) => name))
  return ({ name, parent }) => {
    // Two tests can share a title, and the one that ran does not stand for the other.
    if (skipped.has(name)) return false
    // A test that calls t.skip(reason) reports a subtest named after the reason, and has none when it runs in full.
    return passed.has(name) || entered.has(name) || (parent !== undefined && passed.has(parent))
  }
}

const records = process.argv.slice(2).map(file => JSON.parse(readFileSync(file, 'utf8')) as RunRecord)
const coverages = records.map(coverageOf)
// The last reason for a name is printed, and that of a skip says more.
const missed = [...records.flatMap(({ leftOut }) => leftOut), ...records.flatMap(({ skipped }) => skipped)]
const unrun = missed.filter(skip => !coverages.some(covers => covers(skip)))
const reasons = new Map(unrun.map(({ name, reason }) => [name, reason]))
for (const name of [...reasons.keys()].sort()) console.log(`${name} (${reasons.get(name)})`.replaceAll('\n', ' '))
