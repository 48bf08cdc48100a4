// Counts the work that the commands of an in-process server do while no other client can run.

import { CommandRunner } from '../../src/exec/command-runner.js'
import type { Teardown } from './temp-dir.js'

export interface Measured<T> {
  readonly reply: T
  /** The most work of one run. */
  readonly most: number
  /** The runs that followed a step. */
  readonly steps: number
}

/** @param weigh the work of one call of the method `name`, by its arguments */
export function longestRun(
  t: Teardown,
  owner: any,
  name: string,
  weigh: (...args: any[]) => number = () => 1,
): <T>(send: () => Promise<T>) => Promise<Measured<T>> {
  const [method, { run }] = [owner[name], CommandRunner.prototype]
  let [work, most, steps] = [0, 0, 0]
  owner[name] = function (...args: unknown[]) {
    work += weigh(...args)
    return method.apply(this, args)
  }
  CommandRunner.prototype.run = function (session, command, request) {
    if (session.longCommand !== undefined) steps++
    work = 0
    const outcome = run.call(this, session, command, request)
    most = Math.max(most, work)
    return outcome
  }
  t.teardown(() => {
    owner[name] = method
    CommandRunner.prototype.run = run
  })
  return async send => {
    most = steps = 0
    const reply = await send()
    return { reply, most, steps }
  }
}
