// The scripts of lua/worker.

import { LuaScripts } from '../common/lua-scripts.js'

export type WorkerScript =
  | 'authority-dead'
  | 'authority-dispatch'
  | 'authority-done'
  | 'authority-effect'
  | 'authority-enroll'
  | 'authority-relocate'
  | 'claim'
  | 'dead-letter'
  | 'deliveries'
  | 'hand-back'
  | 'lease'
  | 'leave'
  | 'policy-nack'
  | 'policy-renew'
  | 'renew'
  | 'requeue'
  | 'retire'

export const WORKER_SCRIPTS = LuaScripts.from<WorkerScript>(new URL('../../lua/worker/', import.meta.url))

/** The script wrote nothing and cannot succeed: its keys span cluster slots, or Lua cannot pass so many fields. */
export function isUnscriptable(error: unknown): boolean {
  return error instanceof Error && /^CROSSSLOT|too many results to unpack/.test(error.message)
}
