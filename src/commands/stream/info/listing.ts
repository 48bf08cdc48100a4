// Lists very many groups or consumers for XINFO, in steps, and without keeping them loaded. Each row is what held when
// its turn came, and one that is created meanwhile is left out.

import { ReplyError, replyErrors } from '../../../base/errors.js'
import { step } from '../../../base/steps.js'
import type { Steps } from '../../../base/steps.js'
import { WorkingMemory } from '../../../base/working-memory.js'
import type { ConsumerGroup, GroupConsumer, Stream } from '../../../types/stream/stream-api.js'
import type { CommandContext } from '../../table/context.js'
import { streamAt } from '../lookup.js'
import { factsOf, groupRowOf } from './progress.js'
import type { GroupRow } from './progress.js'

/** More groups or consumers than this are listed in steps. */
export const LOADED_AT_ONCE = 2048
const VISITED_PER_STEP = 256
const MERGED_PER_STEP = 16_384
const ROW_BYTES = 200

export type ConsumerRow = Pick<GroupConsumer, 'name' | 'number' | 'pendingCount' | 'seenMs' | 'activeMs'>
export type ListedGroup = GroupRow & { readonly number: number }

/** The stream that a listing has begun with, by its key. */
export class Listing {
  readonly #id: number
  readonly #memory = new WorkingMemory()

  constructor(
    private readonly ctx: CommandContext,
    private readonly key: string,
    stream: Stream,
  ) {
    this.#id = stream.object.id
  }

  /** In a step. Undefined once the key holds another value. @throws ReplyError if it holds none */
  get stream(): Stream | undefined {
    const stream = streamAt(this.ctx, this.key)
    if (stream === undefined) throw new ReplyError(replyErrors.noSuchKey)
    return stream.object?.id === this.#id ? (stream as Stream) : undefined
  }

  /** Ascending by name. Incomplete if `stream` is undefined afterwards. */
  *groups(withAges: boolean): Steps<ListedGroup[]> {
    const numbers = yield* step(() => this.stream?.groupTable.numbers())
    return yield* this.#list<ListedGroup>(numbers, (stream, number, rows) => {
      stream.groupTable.visit(number, group => {
        group.countPendingLeft()
        rows.push(Object.assign(groupRowOf(group, factsOf(this.ctx), withAges, group.pendingAtMost), { number }))
      })
    })
  }

  /** As groups(), of the group with this number. Incomplete if that is gone afterwards. */
  *consumers(groupNumber: number): Steps<ConsumerRow[]> {
    const groupOf = (stream: Stream | undefined): ConsumerGroup | undefined => stream?.groupTable.withId(groupNumber)
    const numbers = yield* step(() => groupOf(this.stream)?.consumerNumbers())
    return yield* this.#list<ConsumerRow>(numbers, (stream, number, rows) => {
      groupOf(stream)?.visitConsumer(number, ({ name, pendingCount, seenMs, activeMs }) => {
        rows.push({ name, number, pendingCount, seenMs, activeMs })
      })
    })
  }

  *#list<R extends Named>(
    numbers: Float64Array = new Float64Array(),
    add: (stream: Stream, number: number, rows: R[]) => void,
  ): Steps<R[]> {
    const runs: R[][] = []
    for (let at = 0; at < numbers.length; at += VISITED_PER_STEP) {
      const some = numbers.subarray(at, at + VISITED_PER_STEP)
      const run = yield* step(() => {
        const [{ stream }, rows] = [this, [] as R[]]
        if (stream !== undefined) for (const number of some) add(stream, number, rows)
        return rows.sort((a, b) => (a.name < b.name ? -1 : 1))
      })
      this.#memory.charge(ROW_BYTES, run.length)
      runs.push(run)
    }
    return yield* merged(runs)
  }
}

interface Named {
  /** latin1, so that strings compare as their bytes do. */
  readonly name: string
}

function* merged<R extends Named>(runs: R[][]): Steps<R[]> {
  for (let moves = 0; runs.length > 1;) {
    const [left, right] = runs.splice(0, 2)
    const both: R[] = []
    for (let [l, r] = [0, 0]; l < left.length || r < right.length;) {
      both.push(r === right.length || (l < left.length && left[l].name < right[r].name) ? left[l++] : right[r++])
      if (++moves % MERGED_PER_STEP === 0) yield
    }
    runs.push(both)
  }
  return runs[0] ?? []
}
