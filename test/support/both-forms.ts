// Stands in for tap in the tests of commands, and runs each case twice: its fixtures page every value in one run, and
// pack small values, as a server does by default, in the other.

import t from 'tap'
import type { Test } from 'tap'
import { Config } from '../../src/config/config.js'
import { fixtureForm } from './memory-rows.js'

type Body = (t: Test) => Promise<unknown>

function run(name: string, packedMaxBytes: number, body: Body): void {
  void t.test(name, t => {
    fixtureForm.packedMaxBytes = packedMaxBytes
    t.teardown(() => void (fixtureForm.packedMaxBytes = 0))
    return body(t)
  })
}

export default {
  test(name: string, body: Body): void {
    run(`${name} (paged)`, 0, body)
    run(`${name} (packed)`, new Config().values.packedMaxBytes, body)
  },
  /** For a case that only paged values can meet. */
  paged(name: string, body: Body): void {
    run(name, 0, body)
  },
}
