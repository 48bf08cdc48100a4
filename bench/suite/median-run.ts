// Combines repeated runs of one build into a run of medians.

import { median } from '../harness/figures.js'
import type { Figures } from '../harness/figures.js'
import type { Run, StepResult } from './results.js'

/** A figure that is not finite, such as a percentile that too few messages reached, counts as the highest. */
function medianPoint(points: readonly Figures[]): Figures {
  const figure = (name: string): number =>
    median(points.map(point => (Number.isFinite(point[name]) ? point[name] : Infinity)))
  return Object.fromEntries(Object.keys(points[0]).map(name => [name, figure(name)]))
}

function medianStep(steps: readonly StepResult[]): StepResult {
  const failed = steps.find(({ error }) => error !== undefined)
  if (failed !== undefined) return failed
  const [first] = steps
  if (steps.some(({ scale, points }) => scale !== first.scale || points.length !== first.points.length))
    throw new Error(`The runs of ${first.name} differ in size`)
  return { ...first, points: first.points.map((_, i) => medianPoint(steps.map(({ points }) => points[i]))) }
}

/** The runs may hold different steps, but each step equally often. A step that failed in any run has no result. */
export function medianRun(runs: readonly Run[]): Run {
  const [first] = runs
  if (runs.length === 1) return first
  if (runs.some(({ build, machine }) => build !== first.build || machine !== first.machine))
    throw new Error('The runs are not of one build on one machine')
  const repeats = new Map<string, StepResult[]>()
  for (const step of runs.flatMap(({ steps }) => steps)) {
    const key = JSON.stringify([step.section, step.name, step.server])
    repeats.set(key, [...(repeats.get(key) ?? []), step])
  }
  const counts = new Set(Array.from(repeats.values(), steps => steps.length))
  if (counts.size > 1) throw new Error('Some steps were run more often than others')
  return { ...first, repeats: [...counts][0], steps: Array.from(repeats.values(), medianStep) }
}
