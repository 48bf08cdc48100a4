// A Millrace server that reports its longest pause.

import { fileURLToPath } from 'node:url'
import { Peer } from './peer.js'

export class WatchedPeer extends Peer {
  static override millrace(...flags: string[]): WatchedPeer {
    return new WatchedPeer('millrace', 'everysec', flags, process.execPath)
  }

  /** The most CPU time that one iteration of the event loop has taken since the last start. */
  get longestIterationMs(): number {
    return Number([...this.log.matchAll(/longest iteration: ([\d.]+)/g)].at(-1)?.[1])
  }

  protected override environment(): NodeJS.ProcessEnv {
    const watcher = fileURLToPath(new URL('longest-iteration.cjs', import.meta.url))
    return { ...process.env, NODE_OPTIONS: `--require ${JSON.stringify(watcher)}` }
  }
}
