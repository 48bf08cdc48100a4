// Stands in for tap in the tests of commands, and runs each case twice: its fixtures page every value in one run, and
// pack small values, as a server does by default, in the other.

import t from 'tap'
import type { Test } from 'tap'
import { Config } from '../../src/config/config.js'
import { fixtureForm } from './memory-rows.js'

type Body = (t: Test) => Promise<unknown>
type Definition = [body: Body] | [options: object, body: Body]

function run(name: string, packedMaxBytes: number, definition: Definition): void {
  const [options, body] = definition.length === 1 ? [{}, definition[0]] : definition
  void t.test(name, options, t => {
    fixtureForm.packedMaxBytes = packedMaxBytes
    t.teardown(() => void (fixtureForm.packedMaxBytes = 0))
    return body(t)
  })
}

export default {
  test(name: string, ...definition: Definition): void {
    run(`${name} (paged)`, 0, definition)
    run(`${name} (packed)`, new Config().values.packedMaxBytes, definition)
  },
  /** For a case that only paged values can meet. */
  paged(name: string, ...definition: Definition): void {
    run(name, 0, definition)
  },
}
