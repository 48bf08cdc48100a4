// A set: integers in order while it has nothing else and is small, else members by name.
// Its forms only ever change in one direction: integers, packed, tree.

import { CorruptionError } from '../../base/errors.js'
import { int64Of } from '../../base/numbers.js'
import type { PackedRecord } from '../../storage/packed/packed-record.js'
import type { Rows } from '../../storage/rows.js'
import { FieldTree } from '../hashed/field-tree.js'
import { FORM } from '../hashed/fields.js'
import type { Fields } from '../hashed/fields.js'
import { FieldsValue } from '../hashed/fields-value.js'
import { FIELD_BYTES, PackedFields } from '../hashed/packed-fields.js'
import { growthBytesMax } from '../key-value.js'
import type { TypeSpec } from '../key-value.js'
import { INTEGER_BYTES, IntegerSet } from './integer-set.js'

/** Redis takes no larger one, whatever the configuration says. */
const INTEGERS_MAX = 2 ** 30
const NOTHING = ''
/** What set-max-intset-entries is unless it is set. */
const INTEGERS_MAX_DEFAULT = 512

export class SetValue extends FieldsValue {
  readonly type = 'set'

  /**
   * A new, empty set, for a caller who adds to it at once.
   * @param first what is going to be added first, if that is known: saves a change of its form
   */
  static create(rows: Rows, first?: string): SetValue {
    const isText = first !== undefined && int64Of(first) === undefined
    return new SetValue(rows).asNew(isText ? PackedFields.empty(FORM.packed) : IntegerSet.empty())
  }

  protected get fields(): Fields {
    return this.contents
  }

  get encoding(): string {
    return this.fields.form === FORM.integers ? 'intset' : 'hashtable'
  }

  /**
   * Adds a member (a latin1 string); says whether it is new.
   * @param integersMax a set of more integers is no intset: set-max-intset-entries
   */
  add(member: string, integersMax: number): boolean {
    const fields = this.fields
    if (fields instanceof FieldTree) return fields.set(member, NOTHING)
    if (fields.has(member)) return false
    this.willChange(fields, Math.max(member.length + FIELD_BYTES, INTEGER_BYTES))
    const target = this.#formFor(fields, member)
    target.set(member, NOTHING)
    const tooMany = target.form === FORM.integers && target.count > Math.min(integersMax, INTEGERS_MAX)
    this.didChange(tooMany ? this.#unpack(target, NOTHING) : target)
    return true
  }

  /** `fields`, or what they must become to take `member`. */
  #formFor(fields: Fields, member: string): Fields {
    if (fields instanceof IntegerSet) return int64Of(member) === undefined ? this.#unpack(fields, member) : fields
    if (fields instanceof PackedFields && !this.#hasRoom(fields, member)) return this.#moved(fields, this.makeTree())
    return fields
  }

  /** Integers as members by name, in the form that has room for `member` too. */
  #unpack(fields: Fields, member: string): Fields {
    const packed = PackedFields.empty(FORM.packed)
    const fits =
      fields.count === 0 || !fields.some(field => !(this.#hasRoom(packed, field) && packed.set(field, NOTHING)))
    return fits && this.#hasRoom(packed, member) ? packed : this.#moved(fields, this.makeTree())
  }

  #hasRoom(fields: PackedFields, member: string): boolean {
    return fields.hasRoom(member.length, growthBytesMax(this.rows, 'set'))
  }

  #moved(from: Fields, to: Fields): Fields {
    from.some(field => void to.set(field, NOTHING))
    return to
  }

  salvaged(step: () => void): SetValue | undefined {
    const fields = this.readableContents
    if (!(fields instanceof FieldTree)) return undefined
    const twin = SetValue.create(this.rows)
    fields.eachWhole(member => {
      twin.add(member, INTEGERS_MAX_DEFAULT)
      step()
    })
    return twin
  }

  digest(feed: (bytes: Uint8Array) => void): void {
    for (const member of this.names().sort()) feed(Buffer.from(member, 'latin1'))
  }

  protected cursorOverOther(record: PackedRecord): Fields {
    return new IntegerSet(record)
  }

  protected decodeOther(form: number, bytes: Buffer, what: string): Fields {
    if (form !== FORM.integers) throw new CorruptionError(`${what} has the unknown form ${form}`)
    return IntegerSet.decode(bytes, what)
  }
}

export const setType: TypeSpec = {
  name: 'set',
  code: 3,
  load: (rows, objectId) => new SetValue(rows).asStored(objectId),
  unpack: (rows, record) => new SetValue(rows).asPacked(record),
}
