// The confirmation of an action on many items. It says how many they are, shows its progress, and can be stopped.

import { useEffect, useRef, useState } from 'react'
import type { ReactNode } from 'react'
import type { Affected } from '../../src/http/api.js'
import { count, plural } from '../lib/format.js'
import { refreshAll } from '../lib/query.js'
import type { Scan } from '../lib/scan.js'
import { Confirm } from './dialog.js'
import type { ConfirmProps } from './dialog.js'
import { Preview } from './preview.js'
import { ErrorNotice } from './status.js'

interface BulkProps<T> extends Omit<ConfirmProps, 'title' | 'run'> {
  readonly noun: string
  readonly nouns?: string
  /** The verb in the past tense. */
  readonly past: string
  /** Why an item that was counted may be left. */
  readonly skipped: string
  readonly scan: Scan<T>
  /** Yields the number of items that each step has changed. It is repeated after an error. */
  readonly steps: (found: T) => AsyncIterable<number>
}

export function BulkDialog<T extends Affected | { readonly count: number }>(props: BulkProps<T>): ReactNode {
  const { verb, noun, nouns = `${noun}s`, past, skipped, scan, steps, children } = props
  const total = scan.found?.count ?? 0
  const [done, setDone] = useState<number>()
  const isStopped = useRef(false)
  const stop = (): void => void (isStopped.current = true)
  useEffect(() => stop, [])
  const run = async (): Promise<string> => {
    let changed = done ?? 0
    isStopped.current = false
    setDone(changed)
    try {
      for await (const more of steps(scan.found!)) {
        setDone((changed += more))
        if (isStopped.current) break
      }
    } catch (error) {
      refreshAll()
      throw error
    }
    if (changed >= total) return `${past} ${plural(changed, noun, nouns)}.`
    const reason = isStopped.current ? 'You stopped the rest.' : skipped
    return `${past} ${count(changed)} of ${plural(total, noun, nouns)}. ${reason}`
  }
  const title = `${verb} ${scan.isComplete ? plural(total, noun, nouns) : nouns}`
  return (
    <Confirm {...props} title={title} run={run} disabled={!scan.isComplete || total === 0} onStop={stop}>
      {children}
      <ErrorNotice error={scan.error} />
      {!scan.isComplete && !scan.error && <p aria-busy>Counting… {count(total)} so far</p>}
      {scan.isComplete && 'firstId' in scan.found! && <Preview of={scan.found} what={plural(total, noun, nouns)} />}
      {done !== undefined && (
        <label className="field">
          {past} {count(done)} of {count(total)}. Keep this page open.
          <progress value={done} max={total} />
        </label>
      )}
    </Confirm>
  )
}
