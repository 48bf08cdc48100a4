// The client configurations for suites that are costly to repeat.

import { CLIENT_VARIANTS } from '../../../test/support/deployments.js'
import { sized } from '../../../test/support/seeded.js'

/** A short run has both versions of ioredis with all options at once, and the options that those two would hide. */
export const COVERING_VARIANTS = sized(
  CLIENT_VARIANTS.filter(({ keyPrefix, protocol }) => keyPrefix !== undefined || protocol === 2),
  CLIENT_VARIANTS,
)
