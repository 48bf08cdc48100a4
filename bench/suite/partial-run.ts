// Puts a partial run on top of the published one.

import type { Run, StepResult } from './results.js'

const isSameCase = (a: StepResult, b: StepResult): boolean => a.section === b.section && a.name === b.name

/** A case that `run` has started replaces the published one on all servers, so that a ratio never mixes two runs. */
export function onTopOf(published: Run, run: Run): Run {
  const { version: _, steps, ...conditions } = published
  const started = run.steps.filter(({ error }) => error !== 'not run')
  const merged = steps.flatMap((old, i): StepResult[] => {
    if (!started.some(step => isSameCase(step, old))) return [{ ...old, earlier: old.earlier ?? conditions }]
    const isFirst = steps.findIndex(step => isSameCase(step, old)) === i
    return isFirst ? run.steps.filter(step => isSameCase(step, old)) : []
  })
  return { ...run, steps: [...merged, ...run.steps.filter(step => !steps.some(old => isSameCase(step, old)))] }
}
