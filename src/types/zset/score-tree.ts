// The large form of a sorted set: two trees of pages, one by the hash of the member for look-ups and scans, one by
// (score, member) for ranges and ranks. Every operation costs O(log n) for each member it gives or changes.
// Invariants: (1) both trees hold the same members with the same scores, that by member also the leftovers;
// (2) what may fail, reading pages, comes before the first change that a client could see.

import { assert } from '../../base/assert.js'
import { CorruptionError, unlessCorrupt } from '../../base/errors.js'
import type { ColdAccess } from '../../storage/cache/cold-access.js'
import type { Requests } from '../../storage/cache/requests.js'
import { ByteReader } from '../../storage/pages/byte-reader.js'
import { ByteWriter } from '../../storage/pages/byte-writer.js'
import { itemCodec } from '../../storage/pages/item-page.js'
import type { ItemPage } from '../../storage/pages/item-page.js'
import type { Inspection } from '../../storage/btree/inspection.js'
import { KeyBuffer } from '../../storage/pages/key-buffer.js'
import { ItemPages } from '../../storage/btree/item-pages.js'
import type { PageNode, Position } from '../../storage/btree/ordered-pages.js'
import { PAGE_KIND } from '../../storage/pages/page.js'
import { checkTree } from '../../storage/btree/tree-check.js'
import { intactPages } from '../../storage/btree/intact-pages.js'
import { purgeTree } from '../../storage/btree/tree-purge.js'
import { step } from '../../base/steps.js'
import type { Steps } from '../../base/steps.js'
import type { TreeParent, Trees } from '../collection-value.js'
import { FieldTree } from '../hashed/field-tree.js'
import type { Content } from '../hashed/fields.js'
import { TreeRead } from '../long-read.js'
import type { LongRead } from '../long-read.js'
import type { RequestRelated } from '../pop-requests.js'
import { copyPages } from '../stream/tree-copy.js'
import { StaleMembers } from './stale-members.js'
import { keyAboveScore, memberIn, scoreIn, scoreKey, SCORE_BYTES } from './score-key.js'
import { ZSET_FORM } from './scored-members.js'
import type { ScoredMembers, VisitMember, VisitMemberBytes, ZsetForm } from './scored-members.js'

type ShowItem<V> = (page: ItemPage, index: number, visit: V) => void

const CODEC = itemCodec(PAGE_KIND.scores)
const NO_BYTES = Buffer.alloc(0)
/** Keys that are looked up or copied at once: that of the place a member leaves, and that of the one it takes. */
const oldKeys = new KeyBuffer()
const newKeys = new KeyBuffer()
/** Value of a member in the tree by score whose score is minus zero; of all others it is empty. */
const MINUS_ZERO = Buffer.from([1])
/** With this behind it, a member becomes the next one in the order of members. */
const LOWEST_CHARACTER = '\0'
/** A removal of more members than this leaves them behind: each may be another page to read and to keep. */
const REMOVED_AT_ONCE_MAX = 1024
/** Looked at for each member that is written: a round of the sweep takes an eighth as many writes as there are. */
const SWEPT_PER_WRITE = 8
const SWEPT_PER_STEP = 64

export class ScoreTree implements ScoredMembers, Trees {
  readonly #byMember: FieldTree
  readonly #byScore: ItemPages
  #stale: StaleMembers | undefined

  private constructor(byMember: FieldTree, byScore: ItemPages, stale?: StaleMembers) {
    this.#stale = stale
    this.#byMember = byMember
    this.#byScore = byScore
  }

  /** New, empty trees. */
  static create(parent: TreeParent): ScoreTree {
    return new ScoreTree(FieldTree.create(parent), scorePages(parent))
  }

  /** @param bytes what encode() gave. @throws CorruptionError */
  static decode(parent: TreeParent, bytes: Buffer, what: string, form: ZsetForm = ZSET_FORM.tree): ScoreTree {
    const reader = new ByteReader(bytes, what)
    const byMember = FieldTree.decode(parent, reader.sized())
    const byScore = scorePages(parent, reader.sized())
    const stale = form === ZSET_FORM.tree ? undefined : StaleMembers.decode(reader.sized(), what)
    reader.end()
    if (stale === undefined ? byMember.count !== byScore.count : byMember.count < byScore.count) {
      throw new CorruptionError(`${what} has ${byMember.count} members and ${byScore.count} scores`)
    }
    return new ScoreTree(byMember, byScore, stale)
  }

  /** New, empty trees that order their members as `other` does. */
  static like(other: ScoreTree, parent: TreeParent): ScoreTree {
    const byScore = scorePages(parent)
    return new ScoreTree(FieldTree.like(other.#byMember, parent), byScore)
  }

  fillFrom(other: ScoreTree): void {
    copyPages(CODEC, other.#byScore, this.#byScore)
    this.#byMember.fillFrom(other.#byMember)
    this.#stale = other.#stale && StaleMembers.decode(other.#stale.encode(), 'a copy')
  }

  get form(): ZsetForm {
    return this.#stale === undefined ? ZSET_FORM.tree : ZSET_FORM.treeWithStaleMembers
  }

  get count(): number {
    return this.#byScore.count
  }

  get memoryBytes(): number {
    return this.#byMember.memoryBytes + this.#byScore.bodyBytes
  }

  get trees(): Trees {
    return this
  }

  get ids(): readonly number[] {
    return [...this.#byMember.ids, this.#byScore.treeId]
  }

  release(): void {
    this.#byMember.release()
    this.#byScore.release()
  }

  /** Visits the members that one of the trees can tell with their scores, some of them twice. */
  eachWhole(visit: VisitMember): void {
    this.#byMember.eachWhole((member, content) => {
      const score = scoreFrom(content)
      if (this.#stale?.mayHave(score) !== true) visit(member, score)
    })
    for (const page of intactPages(this.#byScore)) showMembers(page, 0, page.count, visit)
  }

  check(inspection: Inspection): boolean {
    const byMemberWhole = this.#byMember.check(inspection)
    const byScoreWhole = checkTree(this.#byScore, inspection, {
      items: 'places in the order',
      each: (page, { what }) => {
        if (!byMemberWhole) return
        for (let i = 0; i < page.count; i++) {
          const score = this.#byMember.get(memberAt(page, i))
          if (score === undefined || !Object.is(scoreFrom(score), scoreAt(page, i))) {
            inspection.found(`${what} has a member with another score than the tree by member at item ${i}`)
          }
        }
      },
    })
    return byMemberWhole && byScoreWhole
  }

  scoreOf(member: string): number | undefined {
    const score = this.#byMember.numberOf(member)
    return score === undefined || this.#isStale(member, score) ? undefined : score
  }

  /** Reads the pages that a change of the member needs. @param score its new one, unless it is removed */
  readMember(member: string, score: number | undefined): void {
    const old = this.scoreOf(member)
    if (old !== undefined) this.#byScore.find(scoreKey(old, member, oldKeys))
    if (score !== undefined) this.#byScore.prepareInsert(scoreKey(score, member, newKeys))
  }

  /** Reads the pages that removeRange() needs. */
  readRange(from: number, to: number, misses: ColdAccess): void {
    if (to - from > REMOVED_AT_ONCE_MAX) {
      for (const rank of [from, to - 1]) this.each(rank, rank + 1, () => undefined)
      return
    }
    const members: string[] = []
    this.each(from, to, member => void members.push(member))
    misses.readFirst(members.length, i => void this.#byMember.has(members[i]))
  }

  /** See Poppable.requestMembers(). */
  requestMembers(from: number, to: number, requests: Requests, related?: RequestRelated): void {
    if (!this.#byScore.requestRanks(from, to, requests)) return
    this.each(from, to, member => {
      related?.(member, requests)
      this.#byMember.request(member, requests)
    })
  }

  #isStale(member: string, score: number): boolean {
    if (this.#stale?.mayHave(score) !== true) return false
    return this.#byScore.find(scoreKey(score, member, oldKeys)) === undefined
  }

  /** Before a write, whose caller has touched the head. */
  #sweep(stale: StaleMembers): void {
    const found: string[] = []
    // Corruption elsewhere in the set is no reason to refuse this write.
    stale.cursor = unlessCorrupt(() => this.#findStale(stale.cursor, SWEPT_PER_WRITE, found), stale.cursor)
    this.#deleteStale(found)
  }

  /** Looks at about `count` members, and returns the next cursor. */
  #findStale(cursor: number, count: number, found: string[]): number {
    return this.#byMember.scan(cursor, count, (member, content) => {
      if (this.#isStale(member, scoreFrom(content))) found.push(member)
    })
  }

  #deleteStale(members: readonly string[]): void {
    for (const member of members) this.#byMember.delete(member)
    if (this.#byMember.count === this.count) this.#stale = undefined
  }

  *purge(): Steps {
    const sweep = (cursor: number): number => {
      if (this.#stale === undefined || this.#byScore.released) return 0
      const found: string[] = []
      const next = this.#findStale(cursor, SWEPT_PER_STEP, found)
      if (found.length > 0) this.#deleteStale(found)
      return next
    }
    let cursor = 0
    do cursor = yield* step(() => sweep(cursor))
    while (cursor !== 0)
    yield* this.#byMember.purge()
    yield* purgeTree(() => this.#byScore)
  }

  set(member: string, score: number, old: number | undefined): void {
    if (this.#stale !== undefined) this.#sweep(this.#stale)
    const tree = this.#byScore
    // The member's page in the other tree was read by who asked for `old`.
    const from = old === undefined ? undefined : this.#positionOf(scoreKey(old, member, oldKeys))
    const key = scoreKey(score, member, newKeys)
    // Zero and minus zero have one key.
    if (old === score) tree.replaceAt(from!.node, from!.index, markOf(score))
    else this.#move(from, key, member, score, old)
    this.#byMember.putNumber(member, score)
  }

  #move(from: Position<Buffer, ItemPage> | undefined, key: Buffer, member: string, score: number, old?: number): void {
    const tree = this.#byScore
    const node = tree.insert(key, markOf(score))
    // Another page is where it was: a page that splits moves none of its neighbours' items.
    if (from !== undefined)
      this.#removeAt(from.node !== node ? from : this.#positionOf(scoreKey(old!, member, oldKeys)))
  }

  delete(member: string, score: number): void {
    if (this.#stale !== undefined) this.#sweep(this.#stale)
    this.#removeAt(this.#positionOf(scoreKey(score, member, oldKeys)))
    this.#byMember.delete(member)
  }

  rankOf(member: string, score: number): number {
    return this.#byScore.rank(scoreKey(score, member, oldKeys))
  }

  countBelowScore(score: number, orEqual: boolean): number {
    // Nothing is read for the ends of the whole.
    if (score === Infinity && orEqual) return this.count
    return this.#byScore.rank(orEqual ? keyAboveScore(score, oldKeys) : scoreKey(score, '', oldKeys))
  }

  countBelowMember(member: string, orEqual: boolean): number {
    const first = this.#byScore.first()
    if (first === undefined) return 0
    const score = scoreIn(this.#byScore.page(first).keyAt(0))
    return this.#byScore.rank(scoreKey(score, orEqual ? member + LOWEST_CHARACTER : member))
  }

  each(from: number, to: number, visit: VisitMember): void {
    this.#walk(from, to, false, visitText, visit)
  }

  eachDown(from: number, to: number, visit: VisitMember): void {
    this.#walk(from, to, true, visitText, visit)
  }

  /** As each() or eachDown(), without making strings. */
  eachInPlace(from: number, to: number, down: boolean, visit: VisitMemberBytes): void {
    this.#walk(from, to, down, visitBytes, visit)
  }

  #walk<V>(from: number, to: number, down: boolean, show: ShowItem<V>, visit: V): void {
    const tree = this.#byScore
    let left = to - from
    if (left <= 0) return
    const step = down ? -1 : 1
    const start = tree.at(down ? to - 1 : from)
    let node: PageNode<Buffer, ItemPage> | undefined = start?.node
    let index = start?.index ?? 0
    while (left > 0 && node !== undefined) {
      const page: ItemPage = tree.page(node, step * left)
      for (; index >= 0 && index < page.count && left > 0; index += step, left--) show(page, index, visit)
      node = down ? tree.previous(node) : tree.next(node)
      index = down && node !== undefined ? node.count - 1 : 0
    }
    assert(left <= 0, 'a range lies within the count')
  }

  /** The members of ranks [from, to), of which there are some, as they are now; the highest first with `down`. */
  longRead(from: number, to: number, down: boolean): LongRead<VisitMember> {
    return new TreeRead(this.#byScore.snapshot(from, to, down), down ? showMembersDown : showMembers)
  }

  some(test: (member: string, score: number) => boolean): boolean {
    const tree = this.#byScore
    for (let node = tree.first(); node !== undefined; node = tree.next(node)) {
      const page = tree.page(node, Infinity)
      for (let i = 0; i < page.count; i++) if (test(memberAt(page, i), scoreAt(page, i))) return true
    }
    return false
  }

  removeRange(from: number, to: number): void {
    const members: string[] = []
    if (this.#stale !== undefined) this.#sweep(this.#stale)
    if (to - from <= REMOVED_AT_ONCE_MAX) this.each(from, to, member => void members.push(member))
    else {
      const stale = (this.#stale ??= new StaleMembers())
      for (const rank of [from, to - 1]) this.each(rank, rank + 1, (_, score) => stale.include(score))
    }
    const tree = this.#byScore
    for (let left = to - from; left > 0;) {
      const start = tree.at(from)
      assert(start !== undefined, 'a range lies within the count')
      const { node, index } = start
      const taken = Math.min(left, node.count - index)
      if (taken === node.count) tree.removeNode(node)
      else if (taken === 1) tree.removeAt(node, index)
      else {
        tree.willChange(node).removeRange(index, index + taken)
        tree.changed(node)
      }
      left -= taken
    }
    for (const member of members) this.#byMember.delete(member)
  }

  scan(cursor: number, count: number, visit: VisitMember): number {
    return this.#byMember.scan(cursor, count, (member, content) => {
      const score = scoreFrom(content)
      if (!this.#isStale(member, score)) visit(member, score)
    })
  }

  /** Each tree's root behind its length: by member (docs/format/hash.md), then by score; then the leftovers. */
  encode(): Buffer {
    const byMember = this.#byMember.encode()
    const byScore = this.#byScore.encodeRoot()
    const writer = new ByteWriter(16 + byMember.length + byScore.length)
    writer.sized(byMember)
    writer.sized(byScore)
    if (this.#stale !== undefined) writer.sized(this.#stale.encode())
    return writer.done()
  }

  #positionOf(key: Buffer): Position<Buffer, ItemPage> {
    const found = this.#byScore.find(key)
    if (found === undefined) throw new CorruptionError(`the trees of a sorted set differ about ${scoreIn(key)}`)
    return found
  }

  #removeAt({ node, index }: Position<Buffer, ItemPage>): void {
    this.#byScore.removeAt(node, index)
  }
}

function scorePages({ rows, object, markMetadataDirty }: TreeParent, root?: Buffer): ItemPages {
  return new ItemPages(rows, object, CODEC, markMetadataDirty, root)
}

function markOf(score: number): Buffer {
  return Object.is(score, -0) ? MINUS_ZERO : NO_BYTES
}

function scoreFrom(content: Content): number {
  assert(typeof content !== 'string' && content.length === SCORE_BYTES, 'a score has eight bytes')
  return content.readDoubleBE()
}

function showMembers(page: ItemPage, from: number, to: number, visit: VisitMember): void {
  for (let i = from; i < to; i++) visit(memberAt(page, i), scoreAt(page, i))
}

function showMembersDown(page: ItemPage, from: number, to: number, visit: VisitMember): void {
  for (let i = to - 1; i >= from; i--) visit(memberAt(page, i), scoreAt(page, i))
}

function visitText(page: ItemPage, index: number, visit: VisitMember): void {
  visit(memberAt(page, index), scoreAt(page, index))
}

function visitBytes(page: ItemPage, index: number, visit: VisitMemberBytes): void {
  visit(page.bytes, page.keyStart(index) + SCORE_BYTES, page.keyEnd(index), scoreAt(page, index))
}

function memberAt(page: ItemPage, index: number): string {
  return memberIn(page.bytes, page.keyStart(index), page.keyEnd(index))
}

function scoreAt(page: ItemPage, index: number): number {
  const score = scoreIn(page.bytes, page.keyStart(index))
  return score === 0 && page.valueAt(index).length > 0 ? -0 : score
}
