// The members of Durability that a fake server needs for a disk that never fills or stalls.

import { AMPLE_HEADROOM } from '../../src/base/disk-headroom.js'

export const AMPLE_DISK = {
  disk: { refusal: () => undefined, headroom: AMPLE_HEADROOM, claims: { bytes: 0 } },
  syncWatch: { isStalled: false },
  holdsReads: false,
  checkpointOverdue: false,
}
