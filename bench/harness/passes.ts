// Repeats a fixed amount of work in one server process until it has been timed for long enough. The first pass gives
// the fresh figures, which include the warm-up of the process, and the later ones give the steady figures.

import type { Figures } from './figures.js'
import type { Context } from './load-generator.js'

const STEADY_SECONDS = 10
/** A first pass of this length hides the warm-up, and so gives both figures. */
const LONG_PASS_SECONDS = 30
/** Bounds the preparations of passes that a small size makes very short. */
const PASSES_MAX = 50

const secondsOf = ({ operations, perS }: Figures): number => operations / perS

/**
 * Returns the first pass's figures, with `steadyPerS` and `steadyCpuUs`.
 * @param scale below 1, it shortens the time
 * @param pass resolves with at least `operations`, `perS` and `cpuUs`
 */
export async function inPasses(scale: number, pass: (isRepeat: boolean) => Promise<Figures>): Promise<Figures> {
  const first = await pass(false)
  const passes = secondsOf(first) >= LONG_PASS_SECONDS ? [first] : []
  const total = (of: (figures: Figures) => number): number => passes.reduce((sum, figures) => sum + of(figures), 0)
  while (total(secondsOf) < STEADY_SECONDS * Math.min(scale, 1) && passes.length < PASSES_MAX) {
    passes.push(await pass(true))
  }
  const operations = total(figures => figures.operations)
  const steadyCpuUs = total(figures => figures.cpuUs * figures.operations) / operations
  return { ...first, steadyPerS: operations / total(secondsOf), steadyCpuUs }
}

/** As inPasses(), for work that starts from an empty server. */
export function fromEmpty<C extends Context>(context: C, work: (context: C) => Promise<Figures>): Promise<Figures> {
  return inPasses(context.scale, async isRepeat => {
    if (isRepeat) await context.peer.empty()
    return work({ ...context, isRepeat })
  })
}
