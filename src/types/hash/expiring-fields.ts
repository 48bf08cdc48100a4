// The fields of a hash of which some expire: one of the two forms of a hash, and beside it the expiries, in the form of
// a sorted set of the same size: by field for look-ups, by time for what is due. Made at the first expiry a hash is
// given, so that hashes without pay nothing.
// Invariants: (1) every field with an expiry is one of the fields; (2) expiries are packed exactly while fields are.

import { CorruptionError } from '../../base/errors.js'
import type { PackedRecord } from '../../storage/packed/packed-record.js'
import { skipLength } from '../../storage/pages/length-prefix.js'
import { ByteReader } from '../../storage/pages/byte-reader.js'
import { ByteWriter } from '../../storage/pages/byte-writer.js'
import type { Inspection } from '../../storage/btree/inspection.js'
import type { Contents, TreeParent, Trees } from '../collection-value.js'
import { COLLECTION, recordOf, skipSized } from '../compact-record.js'
import { FieldTree } from '../hashed/field-tree.js'
import { FORM } from '../hashed/fields.js'
import type { Fields, Form } from '../hashed/fields.js'
import { PackedFields } from '../hashed/packed-fields.js'
import { PackedScores } from '../zset/packed-scores.js'
import { ScoreTree } from '../zset/score-tree.js'
import { ZSET_FORM } from '../zset/scored-members.js'
import type { ScoredMembers } from '../zset/scored-members.js'

export class ExpiringFields implements Contents {
  readonly #expiries: ScoredMembers & { encode(): Buffer }

  private constructor(
    readonly fields: PackedFields | FieldTree,
    expiries: PackedScores | ScoreTree,
  ) {
    this.#expiries = expiries
  }

  /** Fields of which none expires yet. @param home is asked only for trees */
  static of(fields: PackedFields | FieldTree, parent: () => TreeParent): ExpiringFields {
    if (fields instanceof PackedFields) {
      // Both parts are copies, since one record holds them together.
      return new ExpiringFields(new PackedFields(fields.record.copy()), PackedScores.empty(ZSET_FORM.packed))
    }
    return new ExpiringFields(fields, ScoreTree.create(parent()))
  }

  /** Copies of both parts of a record that is known to be well formed. */
  static unpack({ bytes, at }: PackedRecord): ExpiringFields {
    const part = (form: number, from: number): PackedRecord =>
      recordOf(form, bytes.subarray(skipLength(bytes, from), skipSized(bytes, from)))
    const isListpack = bytes[at + COLLECTION.FORM] === FORM.expiringListpack
    return new ExpiringFields(
      new PackedFields(part(isListpack ? FORM.listpack : FORM.packed, at + COLLECTION.BODY)),
      new PackedScores(part(ZSET_FORM.packed, skipSized(bytes, at + COLLECTION.BODY))),
    )
  }

  /** @param bytes what encode() gave @param home given exactly for the form with trees @throws CorruptionError */
  static decode(form: Form, bytes: Buffer, parent: TreeParent | undefined, what: string): ExpiringFields {
    const reader = new ByteReader(bytes, what)
    const fieldBytes = reader.sized()
    const expiryBytes = reader.sized()
    reader.end()
    const whole =
      parent !== undefined
        ? new ExpiringFields(FieldTree.decode(parent, fieldBytes), ScoreTree.decode(parent, expiryBytes, what))
        : new ExpiringFields(
            PackedFields.decode(form === FORM.expiringListpack ? FORM.listpack : FORM.packed, fieldBytes, what),
            PackedScores.decode(ZSET_FORM.packed, expiryBytes, what),
          )
    if (whole.#expiries.count > whole.count) throw new CorruptionError(`${what} has more expiries than fields`)
    return whole
  }

  /** New, empty trees that can take the pages of `other`. */
  static like(other: ExpiringFields, parent: TreeParent): ExpiringFields {
    const fields = FieldTree.like(other.fields as FieldTree, parent)
    return new ExpiringFields(fields, ScoreTree.like(other.#expiries as ScoreTree, parent))
  }

  /** These expiries beside the same fields in another form. */
  moved(fields: PackedFields | FieldTree, parent: () => TreeParent): ExpiringFields {
    if (fields === this.fields || fields instanceof PackedFields) return this
    const moved = ExpiringFields.of(fields, parent)
    this.#expiries.each(0, this.#expiries.count, (field, atMs) => moved.#expiries.set(field, atMs, undefined))
    return moved
  }

  keep(): void {
    for (const part of [this.fields as Fields, this.#expiries]) part.record?.detach(true)
  }

  /** Visits the expiries that can be read, some of them twice. */
  eachWholeExpiry(visit: (field: string, atMs: number) => void): void {
    if (this.#expiries instanceof ScoreTree) this.#expiries.eachWhole(visit)
  }

  /** Unix ms at which the field expires; 0 for never. */
  expiryOf(field: string): number {
    return this.#expiries.scoreOf(field) ?? 0
  }

  /** Reads the pages that a change of the field's expiry needs. @param atMs the new one, unless it is removed */
  readExpiry(field: string, atMs: number | undefined): void {
    if (this.#expiries instanceof ScoreTree) this.#expiries.readMember(field, atMs)
  }

  /** @param field one of the fields */
  setExpiry(field: string, atMs: number): void {
    this.#expiries.set(field, atMs, this.#expiries.scoreOf(field))
  }

  /** The field, if it is one, never expires from now on; whether it would have. */
  persist(field: string): boolean {
    const atMs = this.#expiries.scoreOf(field)
    if (atMs === undefined) return false
    this.#expiries.delete(field, atMs)
    return true
  }

  /** Unix ms of the first expiry; 0 when there is none. */
  get soonestMs(): number {
    let soonest = 0
    if (this.#expiries.count > 0) this.#expiries.each(0, 1, (_field, atMs) => (soonest = atMs))
    return soonest
  }

  /** Up to `max` fields whose time has come, the first due first. */
  due(nowMs: number, max: number): string[] {
    const due: string[] = []
    this.#expiries.some((field, atMs) => {
      if (atMs > nowMs || due.length === max) return true
      due.push(field)
      return false
    })
    return due
  }

  get form(): Form {
    if (this.fields instanceof FieldTree) return FORM.expiringTree
    return this.fields.form === FORM.listpack ? FORM.expiringListpack : FORM.expiringPacked
  }

  get count(): number {
    return this.fields.count
  }

  get memoryBytes(): number {
    return this.fields.memoryBytes + this.#expiries.memoryBytes
  }

  get trees(): Trees | undefined {
    const { trees } = this.fields as Fields
    const others = this.#expiries.trees
    if (trees === undefined || others === undefined) return undefined
    return {
      ids: [...trees.ids, ...others.ids],
      fillFrom(other: ExpiringFields) {
        trees.fillFrom(other.fields)
        others.fillFrom(other.#expiries)
      },
      release() {
        trees.release()
        others.release()
      },
      check: inspection => this.#check(trees, others, inspection),
      *purge() {
        for (const part of [trees, others]) yield* part.purge!()
      },
    }
  }

  #check(trees: Trees, others: Trees, inspection: Inspection): boolean {
    const fieldsWhole = trees.check(inspection)
    const expiriesWhole = others.check(inspection)
    const strange = (field: string): boolean => !this.fields.has(field)
    if (!fieldsWhole || !expiriesWhole || !this.#expiries.some(strange)) return fieldsWhole && expiriesWhole
    inspection.found('a field expires that the hash does not have')
    return false
  }

  /** Fields and expiries, each behind its length, as their forms encode themselves. */
  encode(): Buffer {
    const fields = this.fields.encode()
    const expiries = this.#expiries.encode()
    const writer = new ByteWriter(16 + fields.length + expiries.length)
    writer.sized(fields)
    writer.sized(expiries)
    return writer.done()
  }
}
