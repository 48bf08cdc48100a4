// Compares two states of a slot, and keeps what it takes to explain a difference.

import { cpSync, mkdtempSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { digestOfKey } from '../../../src/commands/server/debug-digest.js'
import type { InProcess } from '../../support/in-process.js'
import { SEED } from '../../support/seeded.js'

type Side = Pick<InProcess, 'server' | 'lines'> & { readonly dir: string }

export interface SlotState {
  /** By key, with the expiry time. */
  readonly digests: Record<string, string>
  /** By key: the type, the class that holds the value, and what the digest was made of. */
  readonly contents: Record<string, string[]>
}

/** Includes expired keys and fields. */
export function slotState({ server: { keyspace } }: Side, slot: number): SlotState {
  const state: SlotState = { digests: {}, contents: {} }
  const db = keyspace.database(0)
  keyspace.replaying = true
  for (const { name, value, expireAtMs } of db.scanner.keysInHashSlot(slot)) {
    state.digests[name] = `${digestOfKey(db, name)} ${expireAtMs}`
    const pieces = (state.contents[name] = [value.type, value.constructor.name])
    value.digest!(bytes => void pieces.push(Buffer.from(bytes).toString('latin1')))
  }
  keyspace.replaying = false
  return state
}

/** If the states differ, returns a new directory with the differing keys, `facts`, and each side's log and files. */
export function keepEvidence(
  states: readonly [SlotState, SlotState],
  sides: Record<string, Side>,
  facts: object,
): string | undefined {
  const [a, b] = states
  const keys = Object.keys({ ...a.digests, ...b.digests }).filter(key => a.digests[key] !== b.digests[key])
  if (keys.length === 0) return undefined
  const folder = mkdtempSync(join(tmpdir(), 'millrace-evidence-'))
  const write = (name: string, json: object) => writeFileSync(join(folder, name), JSON.stringify(json, undefined, 1))
  write('run.json', { SEED, keys, ...facts })
  for (const [i, { digests, contents }] of states.entries()) {
    write(i === 0 ? 'expected.json' : 'found.json', Object.fromEntries(keys.map(k => [k, [digests[k], contents[k]]])))
  }
  for (const [name, { lines, dir }] of Object.entries(sides)) {
    writeFileSync(join(folder, `${name}.log`), lines.join(''))
    cpSync(dir, join(folder, name), { recursive: true })
  }
  return folder
}
