// A hash: fields with values, of which some may expire.
// Its forms only ever change in one direction: listpack (small in Redis' eyes), packed (small in ours), tree; and each
// of them, once a field was given an expiry, to the same with expiries.

import { CorruptionError } from '../../base/errors.js'
import type { PackedRecord } from '../../storage/packed/packed-record.js'
import type { Rows } from '../../storage/rows.js'
import type { TreeParent } from '../collection-value.js'
import { owned } from '../compact-record.js'
import type { BorrowedBytes } from '../compact-record.js'
import { FieldTree } from '../hashed/field-tree.js'
import { FORM } from '../hashed/fields.js'
import type { Content, Fields } from '../hashed/fields.js'
import { FieldsValue } from '../hashed/fields-value.js'
import { FIELD_BYTES, PackedFields } from '../hashed/packed-fields.js'
import { growthBytesMax, packedBytesMax } from '../key-value.js'
import type { TypeSpec } from '../key-value.js'
import { ExpiringFields } from './expiring-fields.js'

/** Up to where a hash is a listpack: hash-max-listpack-entries and hash-max-listpack-value. */
export interface ListpackLimits {
  entriesMax: number
  valueBytesMax: number
}

/** What hash-max-listpack-entries and -value are unless they are set. */
const LIMITS_DEFAULT: ListpackLimits = { entriesMax: 512, valueBytesMax: 64 }

type HashContents = Fields | ExpiringFields

export class HashValue extends FieldsValue<ExpiringFields> {
  readonly type = 'hash'

  /** A new, empty hash, for a caller who adds to it at once. */
  static create(rows: Rows): HashValue {
    return new HashValue(rows).asNew(PackedFields.empty(FORM.listpack))
  }

  get encoding(): string {
    const { form } = this.contents
    return form === FORM.listpack ? 'listpack' : form === FORM.expiringListpack ? 'listpackex' : 'hashtable'
  }

  /** Its fields while they lie in one record and none expires. */
  get compact(): PackedFields | undefined {
    const whole = this.contents
    return whole instanceof PackedFields ? whole : undefined
  }

  /** The value of a field (a latin1 string); bytes of it never change. */
  get(field: string): Content | undefined {
    return this.fields.get(field)
  }

  /**
   * Adds a field or replaces its value, which is taken over; says whether the field is new. What was to expire no
   * longer does, unless `keepsExpiry`.
   */
  set(field: string, value: Content | BorrowedBytes, limits: ListpackLimits, keepsExpiry = false): boolean {
    const whole = this.contents
    const expiring = expiringOf(whole)
    const fields = expiring === undefined ? (whole as Fields) : expiring.fields
    if (!(fields instanceof PackedFields)) {
      // The lookup reads the field's page before the first change.
      if (!keepsExpiry && expiring?.fields.has(field) === true) expiring.persist(field)
      return fields.set(field, owned(value))
    }
    const growth = this.#growthOf(fields, field, value)
    this.willChange(whole, growth + FIELD_BYTES)
    if (!keepsExpiry) expiring?.persist(field)
    const target = this.#formFor(fields, field, value, growth, limits)
    const isNew = target instanceof PackedFields ? target.set(field, value) : target.set(field, owned(value))
    const tooMany = target.form === FORM.listpack && target.count > limits.entriesMax
    const settled = tooMany ? this.#unlisted(target as PackedFields, 0) : target
    this.didChange(expiring === undefined ? settled : expiring.moved(settled, () => this.parent))
    return isNew
  }

  /** The bytes of a field's value, for the caller to overwrite at once. Undefined unless the hash is compact. */
  toOverwrite(field: string): BorrowedBytes | undefined {
    const fields = this.compact
    if (fields === undefined) return undefined
    this.willChange(fields)
    return fields.borrow(field)
  }

  override remove(field: string): boolean {
    const whole = this.contents
    if (!(whole instanceof ExpiringFields)) return super.remove(field)
    if (!whole.fields.has(field)) return false
    this.willChange(whole)
    whole.persist(field)
    whole.fields.delete(field)
    this.didChange(whole)
    return true
  }

  protected override readMember(field: string): void {
    if (this.has(field)) expiringOf(this.contents)?.readExpiry(field, undefined)
  }

  /** As readMembers(), for fields that will expire at `atMs`, if that is given. */
  readForExpiry(fields: readonly string[], atMs: number | undefined): void {
    if (!this.mayHaveColdPages) return
    this.rows.misses.readFirst(fields.length, i => {
      this.has(fields[i])
      expiringOf(this.contents)?.readExpiry(fields[i], atMs)
    })
  }

  /** Unix ms at which a field expires; 0 for never, also when there is no such field. */
  expiryOf(field: string): number {
    const whole = this.contents
    return whole instanceof ExpiringFields ? whole.expiryOf(field) : 0
  }

  /** @param field one of the fields */
  setExpiry(field: string, atMs: number): void {
    const before = this.contents
    this.willChange(before)
    const whole =
      before instanceof ExpiringFields
        ? before
        : ExpiringFields.of(before as PackedFields | FieldTree, () => this.parent)
    whole.setExpiry(field, atMs)
    this.didChange(whole)
  }

  /** The field never expires from now on; whether it would have. */
  persist(field: string): boolean {
    const whole = this.contents
    if (!(whole instanceof ExpiringFields) || whole.expiryOf(field) === 0) return false
    this.willChange(whole)
    whole.persist(field)
    this.didChange(whole)
    return true
  }

  /** Unix ms of the first expiry of a field; 0 when none expires. */
  get soonestExpiryMs(): number {
    const whole = this.contents
    return whole instanceof ExpiringFields ? whole.soonestMs : 0
  }

  /** Up to `max` fields whose time has come, which are still there. */
  dueFields(nowMs: number, max: number): string[] {
    const whole = this.contents
    return whole instanceof ExpiringFields ? whole.due(nowMs, max) : []
  }

  protected get fields(): Fields {
    const whole = this.contents
    return expiringOf(whole)?.fields ?? (whole as Fields)
  }

  /** What setting the field adds at most. Near a limit, a value that it replaces is taken into account. */
  #growthOf(fields: PackedFields, field: string, value: Content | BorrowedBytes): number {
    const bytes = field.length + value.length
    const isFar = fields.hasRoom(bytes) && fields.memoryBytes + bytes + FIELD_BYTES <= packedBytesMax(this.rows)
    return isFar ? bytes : bytes - fields.bytesOf(field)
  }

  /** `fields`, or what they must become to take the field. */
  #formFor(
    fields: PackedFields,
    field: string,
    value: Content | BorrowedBytes,
    growth: number,
    limits: ListpackLimits,
  ): PackedFields | FieldTree {
    const { valueBytesMax } = limits
    if (fields.form === FORM.listpack && field.length <= valueBytesMax && value.length <= valueBytesMax) return fields
    return this.#unlisted(fields, growth)
  }

  /** A hashtable in Redis' eyes, in the form that has room for another `bytes`. */
  #unlisted(fields: PackedFields, bytes: number): PackedFields | FieldTree {
    fields.form = FORM.packed
    if (fields.hasRoom(bytes, growthBytesMax(this.rows, 'hash'))) return fields
    const tree = this.makeTree()
    fields.some((field, value) => void tree.set(field, value))
    return tree
  }

  salvaged(step: () => void): HashValue | undefined {
    const whole = this.readableContents
    const fields = whole instanceof ExpiringFields ? whole.fields : whole
    if (!(fields instanceof FieldTree)) return undefined
    const twin = HashValue.create(this.rows)
    fields.eachWhole((field, value) => {
      twin.set(field, Buffer.from(value), LIMITS_DEFAULT)
      step()
    })
    if (!(whole instanceof ExpiringFields)) return twin
    whole.eachWholeExpiry((field, atMs) => {
      if (twin.has(field)) twin.setExpiry(field, atMs)
      step()
    })
    return twin
  }

  digest(feed: (bytes: Uint8Array) => void): void {
    for (const field of this.names().sort()) {
      const value = this.get(field)!
      feed(Buffer.from(field, 'latin1'))
      feed(typeof value === 'string' ? Buffer.from(value, 'latin1') : value)
      const expireAtMs = this.expiryOf(field)
      if (expireAtMs !== 0) feed(Buffer.from(`!!${expireAtMs}!!`))
    }
  }

  protected override treesLike(fields: HashContents, parent: TreeParent): HashContents {
    return fields instanceof ExpiringFields ? ExpiringFields.like(fields, parent) : super.treesLike(fields, parent)
  }

  protected cursorOverOther(record: PackedRecord): HashContents {
    return ExpiringFields.unpack(record)
  }

  protected decodeOther(form: number, bytes: Buffer, what: string): HashContents {
    if (form === FORM.expiringTree && this.object !== undefined)
      return ExpiringFields.decode(form, bytes, this.parent, what)
    if (form === FORM.expiringPacked || form === FORM.expiringListpack) {
      return ExpiringFields.decode(form, bytes, undefined, what)
    }
    throw new CorruptionError(`${what} has the unknown form ${form}`)
  }
}

/** The common form is asked for first: an `instanceof` that fails goes through all prototypes. */
function expiringOf(whole: HashContents): ExpiringFields | undefined {
  return whole instanceof PackedFields || !(whole instanceof ExpiringFields) ? undefined : whole
}

export const hashType: TypeSpec = {
  name: 'hash',
  code: 5,
  load: (rows, objectId) => new HashValue(rows).asStored(objectId),
  unpack: (rows, record) => new HashValue(rows).asPacked(record),
}
