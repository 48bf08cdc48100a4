// Refuses the parts of a call that a library would otherwise ignore.

import { UsageError } from 'millrace-shared/usage-error'

/** A misspelt option would otherwise leave its default in effect. @throws UsageError */
export function checkNames(options: object, known: readonly string[]): void {
  if (Object.prototype.toString.call(options) !== '[object Object]')
    throw new UsageError(`expected an object with ${known.join(', ')}`)
  for (const name in options) {
    if (!known.includes(name)) throw new UsageError(`unknown option '${name}'; expected ${known.join(', ')}`)
  }
}

/** For options that narrow a call. A value that is missing by mistake must not select everything. @throws UsageError */
export function checkDefined(options: object, names: readonly string[]): void {
  const name = names.find(one => one in options && Reflect.get(options, one) === undefined)
  if (name !== undefined) throw new UsageError(`${name} is undefined; leave it out if it should set no limit`)
}

/** A further argument may be meant to delay a job, or to narrow the call. @throws UsageError */
export function checkArity(args: ArrayLike<unknown>, max: number): void {
  // Array.prototype.map() passes an index and the array.
  if (Array.isArray(args[2]) && typeof args[1] === 'number' && args[2][args[1]] === args[0]) return
  for (let i = max; i < args.length; i++) {
    if (args[i] !== undefined) throw new UsageError(`unexpected argument ${i + 1}; this call takes at most ${max}`)
  }
}

/** ioredis would send undefined as an empty string. @throws UsageError */
export function checkStrings(values: Record<string, unknown>): void {
  for (const [name, value] of Object.entries(values)) {
    if (typeof value !== 'string') throw new UsageError(`${name} must be a string`)
  }
}
