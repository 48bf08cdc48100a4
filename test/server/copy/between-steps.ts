// Runs a command, and lets a test act between its steps.

import { CommandRunner } from '../../../src/exec/command-runner.js'
import { Hold } from '../../../src/keyspace/running-copies.js'
import type { Stream } from '../../../src/types/stream/stream.js'
import type { TimerFixture } from '../delivery/timer-fixture.js'

const STEPS_MAX = 5000

/**
 * Returns the reply or the text of the error. A command whose steps do not end is stopped.
 * @param meanwhile gets the number of steps so far; the next step waits for it
 */
export async function inSteps(f: TimerFixture, line: string, meanwhile: (steps: number) => unknown, client = f.client) {
  const { run } = CommandRunner.prototype
  const { promise, resolve, reject } = Promise.withResolvers<unknown>()
  const [name, ...args] = line.split(' ')
  let [steps, isReleased] = [0, false]
  CommandRunner.prototype.run = function (session, command, request) {
    const isNextStep = session.longCommand !== undefined && command.name === name.toLowerCase()
    if (!isNextStep || session.retried?.hasMissed === true || isReleased) {
      if (isNextStep) isReleased = false
      return run.call(this, session, command, request)
    }
    const release = this.cold.postpone(session, command, request)
    if (++steps === STEPS_MAX) return resolve('the steps do not end')
    setImmediate(() => Promise.try(meanwhile, steps).then(() => ((isReleased = true), release()), reject))
  }
  client.call(name, args).then(resolve, error => resolve(error.message))
  return promise.finally(() => (CommandRunner.prototype.run = run))
}

export function holdOf({ server }: TimerFixture): Hold {
  return Math.max(Hold.None, ...Array.from(server.keyspace.copies.holding, ({ hold }) => hold))
}

/** All that a copy must share with its source. */
export async function stateOf(f: TimerFixture, key: string): Promise<unknown[]> {
  const replies = [await f.run(`DEBUG DIGEST-VALUE ${key}`), await f.run(`XINFO STREAM ${key} FULL COUNT 0`)]
  const stream = f.server.keyspace.database(0).peek(key)!.value as Stream
  const nodes = [...stream.nodes.all()].map(one => [one.firstId, one.lastId, one.live, one.deleted, one.bytes])
  return [JSON.stringify(replies, undefined, 1), JSON.stringify(nodes, undefined, 1)]
}

/** Frees the values that wait for it. */
export function freeAll({ server }: TimerFixture): void {
  while (server.keyspace.lazyFreeSome(1000));
}
