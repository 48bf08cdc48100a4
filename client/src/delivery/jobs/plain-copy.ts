// Copies a value so that devalue takes it: errors, and objects with toJSON(), are replaced by their JSON forms.

import { types } from 'node:util'
import { isError, membersOf, toJson } from '../payload.js'

/** The types with toJSON() that devalue restores, besides Buffer. */
const RESTORED = /^\[object (Date|URL|Temporal\.\w+)\]$/

/** The prototype of a plain object may be that of another context, as under a test runner. */
export function isPlain(value: object): boolean {
  const prototype = Object.getPrototypeOf(value)
  return prototype === null || Object.getPrototypeOf(prototype) === null
}

/** As an assignment, but `__proto__` is a key like any other. */
export function setOwn(target: object, key: PropertyKey, value: unknown): void {
  Object.defineProperty(target, key, { value, configurable: true, enumerable: true, writable: true })
}

/** Keeps cycles and shared parts. What it does not know stays as it is, for devalue to store or refuse. */
export class PlainCopy {
  readonly #copies = new Map<object, object>()
  readonly value: unknown

  constructor(original: unknown) {
    this.value = this.#copy(original)
  }

  /** Removes the key `__proto__`, which devalue refuses, and returns each object that had it with the key's value. */
  takeProtoKeys(): [owner: object, value: unknown][] {
    const owners = [...this.#copies.values()].filter(copy => Object.hasOwn(copy, '__proto__'))
    const taken = owners.map((owner): [object, unknown] => [owner, Reflect.get(owner, '__proto__')])
    for (const owner of owners) Reflect.deleteProperty(owner, '__proto__')
    return taken
  }

  #copy(value: unknown): unknown {
    if (typeof value !== 'object' || value === null || ArrayBuffer.isView(value)) return value
    if (this.#copies.has(value)) return this.#copies.get(value)
    if (Array.isArray(value)) return this.#fill(value, Object.assign([], { length: value.length }))
    if (types.isMap(value)) {
      const copy = this.#remember(value, new Map())
      for (const [key, item] of value) copy.set(this.#copy(key), this.#copy(item))
      return copy
    }
    if (types.isSet(value)) {
      const copy = this.#remember(value, new Set())
      for (const item of value) copy.add(this.#copy(item))
      return copy
    }
    if (isError(value)) return (hasToJson(value) && this.#jsonFormIfAny(value)) || this.#copyError(value)
    if (hasToJson(value) && !RESTORED.test(Object.prototype.toString.call(value))) return this.#jsonForm(value)
    return isPlain(value) ? this.#fill(value, Object.create(Object.getPrototypeOf(value))) : value
  }

  #remember<Copy extends object>(original: object, copy: Copy): Copy {
    this.#copies.set(original, copy)
    return copy
  }

  #fill(original: object, copy: object): object {
    this.#remember(original, copy)
    const members: Record<PropertyKey, unknown> = { ...original }
    for (const key of Reflect.ownKeys(members)) setOwn(copy, key, this.#copy(members[key]))
    return copy
  }

  /** Libraries attach sockets and the like to their errors, so a member without a JSON form is left out. */
  #copyError(error: Error): object {
    const copy = this.#remember(error, {})
    for (const [name, member] of Object.entries(membersOf(error))) {
      const isKept = typeof member === 'bigint' || [member].flat().every(isError)
      const form = isKept ? this.#copy(member) : this.#jsonFormIfAny(member)
      if (form !== undefined) setOwn(copy, name, form)
    }
    return copy
  }

  #jsonForm(value: unknown): unknown {
    return this.#copy(JSON.parse(toJson({ value })).value)
  }

  #jsonFormIfAny(value: unknown): unknown {
    try {
      return this.#jsonForm(value)
    } catch {
      return undefined
    }
  }
}

function hasToJson(value: object): boolean {
  return typeof (value as { toJSON?: unknown }).toJSON === 'function'
}
