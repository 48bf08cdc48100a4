// Keeps a matrix of cases short in CI.

import { sized } from '../support/seeded.js'

/** Every other item, so that two runs of a loop cover the items between them. At full size, all of them. */
export function halfOf<T>(items: readonly T[], isSecond: boolean): readonly T[] {
  return sized(
    items.filter((_, i) => i % 2 === Number(isSecond)),
    items,
  )
}
