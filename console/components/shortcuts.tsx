// Keyboard shortcuts and the dialog that lists them.

import { useEffect } from 'react'
import { flushSync } from 'react-dom'
import { navigate, href, route } from '../lib/route.js'
import { toggleTheme } from '../lib/theme.js'
import { closeDialog, Dialog, openDialog } from './dialog.js'

function moveRow(step: number): void {
  const rows = Array.from(document.querySelectorAll('tbody tr'))
  const next = rows[rows.findIndex(row => row.contains(document.activeElement)) + step]
  next?.querySelector<HTMLElement>('a, input, summary')?.focus()
}

function search(): void {
  const { view, params } = route.get()
  if (view !== 'streams') flushSync(() => navigate(href('streams', { db: params.db })))
  document.querySelector<HTMLElement>('input[type=search]')?.focus()
}

const SHORTCUTS: readonly (readonly [key: string, description: string, run: () => void])[] = [
  ['o', 'Overview', () => navigate(href(''))],
  ['q', 'Queues', () => navigate(href('queues'))],
  ['s', 'Streams', () => navigate(href('streams'))],
  ['p', 'Prefixes', () => navigate(href('prefixes'))],
  ['m', 'Mailboxes', () => navigate(href('mailboxes'))],
  ['c', 'Cluster', () => navigate(href('cluster'))],
  ['/', 'Search streams', search],
  ['j', 'Next row', () => moveRow(1)],
  ['k', 'Previous row', () => moveRow(-1)],
  ['t', 'Switch theme', toggleTheme],
  ['?', 'This list', showShortcuts],
]

export function showShortcuts(): void {
  openDialog(
    <Dialog title="Keyboard shortcuts">
      <div className="form-grid padded">
        {SHORTCUTS.map(([key, description]) => (
          <p key={key}>
            <kbd>{key}</kbd> {description}
          </p>
        ))}
      </div>
      <div className="row end">
        <button onClick={closeDialog}>Close</button>
      </div>
    </Dialog>,
  )
}

function onKeyDown(event: KeyboardEvent): void {
  if (event.ctrlKey || event.metaKey || event.altKey || document.querySelector('dialog[open]')) return
  const field = (event.target as Element).closest<HTMLElement>('input:not([type=checkbox]), textarea, select')
  const leaveField = event.key === 'Escape' ? () => field?.blur() : undefined
  const run = field ? leaveField : SHORTCUTS.find(([key]) => key === event.key)?.[2]
  if (run === undefined) return
  event.preventDefault()
  run()
}

export function useShortcuts(): void {
  useEffect(() => {
    addEventListener('keydown', onKeyDown)
    return () => removeEventListener('keydown', onKeyDown)
  }, [])
}
