// All rows of the family of sorted sets.

import type { CommandSpec } from '../table/spec.js'
import { geoadd } from './geo-add.js'
import { geoReaders } from './geo-read.js'
import { geoSearches } from './geo-search.js'
import { zsetAdders } from './zset-add.js'
import { zsetAlgebra } from './zset-algebra.js'
import { zsetMovers } from './zset-move.js'
import { zsetPops } from './zset-pop.js'
import { zsetRanges } from './zset-range.js'
import { zrandmember, zsetReaders } from './zset-read.js'
import { zsetRemovers } from './zset-remove.js'

export const zsetCommands: readonly CommandSpec<never>[] = [
  ...zsetAdders,
  geoadd,
  ...geoReaders,
  ...geoSearches,
  ...zsetReaders,
  ...zsetRanges,
  ...zsetRemovers,
  ...zsetPops,
  ...zsetMovers,
  ...zsetAlgebra,
  zrandmember,
]
