// A hash or a set: a collection of fields.

import { assert } from '../../base/assert.js'
import type { PackedRecord } from '../../storage/packed/packed-record.js'
import { CollectionValue } from '../collection-value.js'
import type { Contents, TreeParent } from '../collection-value.js'
import { formOf } from '../compact-record.js'
import type { LongRead } from '../long-read.js'
import { FieldTree } from './field-tree.js'
import { FORM } from './fields.js'
import type { Fields, TestField, VisitField } from './fields.js'
import { PackedFields } from './packed-fields.js'

/** @param C what it may hold in place of plain fields */
export abstract class FieldsValue<C extends Contents = Fields> extends CollectionValue<Fields | C> {
  protected abstract get fields(): Fields

  /** Decodes a form other than those that both types have. @throws CorruptionError */
  protected abstract decodeOther(form: number, bytes: Buffer, what: string): Fields | C

  /** As cursorOver(), of such a form. */
  protected abstract cursorOverOther(record: PackedRecord): Fields | C

  has(field: string): boolean {
    return this.fields.has(field)
  }

  readMembers(fields: readonly string[]): void {
    if (this.mayHaveColdPages) this.rows.misses.readFirst(fields.length, i => this.readMember(fields[i]))
  }

  protected readMember(field: string): void {
    this.has(field)
  }

  /** Removes a field; false when there is none. The caller removes the key of a value that becomes empty. */
  remove(field: string): boolean {
    const fields = this.fields
    if (fields instanceof FieldTree) return fields.delete(field)
    if (!fields.has(field)) return false
    this.willChange(fields)
    fields.delete(field)
    this.didChange(fields)
    return true
  }

  /** The field at `rank` (0 to count - 1), in the order of each(). */
  at(rank: number): string {
    return this.fields.at(rank)
  }

  /** The fields at these ranks. */
  atRanks(ranks: readonly number[]): string[] {
    const fields = this.fields
    if (fields.form === FORM.tree || ranks.length === 1) return ranks.map(rank => fields.at(rank))
    const all = this.names()
    return ranks.map(rank => all[rank])
  }

  /** Calls `visit` with each field; the value must not change meanwhile. */
  each(visit: VisitField): void {
    this.fields.some((field, value) => void visit(field, value))
  }

  /** In the order of each(). */
  protected names(): string[] {
    const names: string[] = []
    this.each(field => names.push(field))
    return names
  }

  /** All fields as they are now, in the order of each(); undefined while they are few. */
  longRead(): LongRead<VisitField> | undefined {
    const fields = this.fields
    return fields instanceof FieldTree ? fields.longRead() : undefined
  }

  /** Calls `test` with each field until it says true; whether it did. */
  some(test: TestField): boolean {
    return this.fields.some(test)
  }

  /** One step of a stateless scan; see Fields.scan. */
  scan(cursor: number, count: number, visit: VisitField): number {
    return this.fields.scan(cursor, count, visit)
  }

  protected makeTree(): FieldTree {
    return FieldTree.create(this.parent)
  }

  protected treesLike(fields: Fields | C, parent: TreeParent): Fields | C {
    assert(fields instanceof FieldTree, 'of these forms one is a tree')
    return FieldTree.like(fields, parent)
  }

  protected decode(form: number, bytes: Buffer, what: string): Fields | C {
    if (form === FORM.tree && this.object !== undefined) {
      return FieldTree.decode(this.parent, bytes)
    }
    if (form === FORM.packed || form === FORM.listpack) return PackedFields.decode(form, bytes, what)
    return this.decodeOther(form, bytes, what)
  }

  protected cursorOver(record: PackedRecord): Fields | C {
    const form = formOf(record)
    return form === FORM.packed || form === FORM.listpack ? new PackedFields(record) : this.cursorOverOther(record)
  }
}
