// A server on a controlled clock, with helpers for MAXTOTALBYTES.

import type { Test } from 'tap'
import type { ConfigValues } from '../../../src/config/config.js'
import { START_MS } from '../delivery/timer-fixture.js'
import { PrefixFixture } from './prefix-fixture.js'

/** The time of the entry 0. */
export const PAST_MS = START_MS - 86_400_000
/** Of an entry that addAt() gives. */
export const ENTRY_BYTES = 100

/** The command that adds the entry `n`, which is `n` seconds younger than the entry 0. */
export function addAt(key: string, n: number, bytes = ENTRY_BYTES): string {
  return `XADD ${key} ${idAt(n)} n ${String(n).padStart(bytes - 44, '0')}`
}

export function idAt(n: number): string {
  return `${PAST_MS + 1000 * n}-0`
}

export class TotalFixture extends PrefixFixture {
  static override async start(t: Test, values: Partial<ConfigValues> = {}): Promise<TotalFixture> {
    const fixture = new TotalFixture(t, values, {})
    await fixture.open()
    return fixture
  }

  /** Adds the entries from `from` up to `to`, to the keys in turn. */
  deal(keys: readonly string[], from: number, to: number): Promise<unknown> {
    return this.run(Array.from({ length: to - from }, (_, i) => addAt(keys[i % keys.length], from + i)).join(';'))
  }

  /** Lets the cuts move, and the timers follow. */
  settle(): void {
    for (let i = 0; i < 4; i++) this.pass(100)
  }

  async totalBytes(prefix = 't:'): Promise<unknown> {
    return (await this.fields(`XPREFIXGET ${prefix}`))['total-bytes']
  }

  /** The numbers of the entries that the streams have, ascending. */
  async numbers(...keys: string[]): Promise<number[]> {
    const texts = await Promise.all(keys.map(key => this.contents(key)))
    return texts.flatMap(text => (text === '' ? [] : text.split(' ').map(Number))).sort((a, b) => a - b)
  }
}

export function range(from: number, to: number, step = 1): number[] {
  return Array.from({ length: Math.ceil((to - from) / step) }, (_, i) => from + i * step)
}
