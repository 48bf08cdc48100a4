// What the console adds for the shards of `millrace cluster host`.

import type { ReactNode } from 'react'
import { setParams } from '../lib/route.js'
import { hostShards } from '../lib/session.js'
import { useStore } from '../lib/store.js'
import { Notice } from './status.js'

export function ShardChoice({ shards, chosen }: { shards: number; chosen: number }): ReactNode {
  return (
    <select aria-label="Shard" value={chosen} onChange={event => setParams({ shard: event.target.value })}>
      {Array.from({ length: shards }, (_, index) => (
        <option key={index} value={index}>
          Plots of shard {index}
        </option>
      ))}
    </select>
  )
}

/** Lists and totals leave out a shard that does not answer, so every view names such shards. */
export function ShardTroubles(): ReactNode {
  return useStore(hostShards).map(
    ({ state, message }, index) =>
      state !== 'ready' && (
        <Notice key={index} tone="critical" title={`Shard ${index} is not ready`}>
          {message} Lists and totals may lack its streams.
        </Notice>
      ),
  )
}
