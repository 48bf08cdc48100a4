// Repeats a measurement on fresh servers, reversing their order in each round.

import { median } from './figures.js'

export const PAIR = ['redis', 'millrace'] as const

/** Returns a function that gives the median of one figure of one side. */
export async function alternate<Side, Figure extends string>(
  sides: readonly Side[],
  rounds: number,
  measure: (side: Side) => Promise<Record<Figure, number>>,
): Promise<(side: Side, figure: Figure) => number> {
  const samples = new Map(sides.map(side => [side, [] as Record<Figure, number>[]]))
  for (let round = 0; round < rounds; round++) {
    for (const side of round % 2 === 0 ? sides : sides.toReversed()) samples.get(side)!.push(await measure(side))
  }
  return (side, figure) => median(samples.get(side)!.map(sample => sample[figure]))
}
