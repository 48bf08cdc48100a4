// For members that a test reaches thousands of times. tap's capture() and intercept() record a stack at every use.

import type { Teardown } from './temp-dir.js'

/** Counts the calls of a method until the test ends. */
export function countCalls<T extends object>(t: Teardown, owner: T, name: keyof T): { readonly count: number } {
  const method = owner[name] as (...args: unknown[]) => unknown
  const calls = { count: 0 }
  function value(this: T, ...args: unknown[]): unknown {
    calls.count++
    return method.apply(this, args)
  }
  redefine(t, owner, name, { value, writable: true })
  return calls
}

/** Gives a getter one result until the test ends. */
export function fixGetter<T extends object, K extends keyof T>(t: Teardown, owner: T, name: K, result: T[K]): void {
  redefine(t, owner, name, { get: () => result })
}

function redefine(t: Teardown, owner: object, name: PropertyKey, property: PropertyDescriptor): void {
  const own = Object.getOwnPropertyDescriptor(owner, name)
  Object.defineProperty(owner, name, { ...property, configurable: true })
  t.teardown(() => void (own ? Object.defineProperty(owner, name, own) : Reflect.deleteProperty(owner, name)))
}
