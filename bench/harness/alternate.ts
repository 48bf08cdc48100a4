// Repeats a measurement on fresh Redis and Millrace servers, swapping their order in each round.

import { median } from './figures.js'
import { Peer } from './peer.js'

export const PAIR = ['redis', 'millrace'] as const
type Side = (typeof PAIR)[number]

/** Returns a function that gives the median of one figure of one server. */
export async function alternate<Figure extends string>(
  rounds: number,
  measure: (peer: Peer) => Promise<Record<Figure, number>>,
): Promise<(side: Side, figure: Figure) => number> {
  const samples: Record<Side, Record<Figure, number>[]> = { redis: [], millrace: [] }
  for (let round = 0; round < rounds; round++) {
    for (const side of round % 2 === 0 ? PAIR : PAIR.toReversed()) {
      samples[side].push(await new Peer(side, 'everysec').use(measure))
    }
  }
  return (side, figure) => median(samples[side].map(sample => sample[figure]))
}
