// A StreamGateway whose listeners write down what they hear.

import type { Test } from 'tap'
import { StreamGateway } from '../../src/delivery/index.js'
import type { StreamGatewayOptions } from '../../src/delivery/index.js'
import { until } from '../../../test/support/until.js'

export const range = (from: number, to: number): number[] => Array.from({ length: to - from + 1 }, (_, i) => from + i)

export function openGateway(t: Test, redis: StreamGatewayOptions['redis']) {
  const gateway = new StreamGateway({ redis })
  const errors: Error[] = []
  gateway.on('error', error => errors.push(error))
  t.teardown(() => gateway.close())

  /** `heard` has the first part of each entry's ID, and `gap` for a gap. `after` is the result of each call. */
  function listen(key: string, lastId: string, after?: () => unknown) {
    const heard: (number | string)[] = []
    const failures: Error[] = []
    const following = gateway.follow(key, lastId, {
      onEntries: entries => (entries.forEach(({ id }) => heard.push(parseInt(id))), after?.()),
      onGap: () => (heard.push('gap'), after?.()),
      onError: error => failures.push(error),
    })
    return {
      ...following,
      heard,
      failures,
      /** Resolves with all that it has heard, once that ends with `last`. */
      upTo: (last: number | 'gap') => until(`${key} gives ${last}`, () => heard.at(-1) === last && heard.join(' ')),
      fails: () => until(`${key} fails`, () => failures[0]),
    }
  }
  return { gateway, errors, listen }
}
