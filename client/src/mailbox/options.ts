// Checks the names of a call's options, so that a misspelled one is never ignored.

import { Malformed } from './mailbox-error.js'

/** @throws Malformed */
export function checkOptions<Options extends object>(options: Options, known: readonly (keyof Options)[]): void {
  if (typeof options !== 'object' || options === null) throw new Malformed(`expected { ${known.join(', ')} }`)
  const unknown = Object.keys(options).find(name => !known.includes(name as keyof Options))
  if (unknown !== undefined) throw new Malformed(`unknown option '${unknown}'; expected ${known.join(', ')}`)
}
