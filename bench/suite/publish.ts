// Writes the tables and plots of a run to its output directory, or into the manual.

import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { onTopOf } from './partial-run.js'
import { plotsOf } from './plots.js'
import { readRun, writeRun } from './results.js'
import type { Run, Section } from './results.js'
import { resultsMarkdown } from './tables.js'

const RESULTS_SECTION = /(?<=^## Results\n)(?:(?!## ).*\n)*/m
const DIRECTORY_IN_PATH = /(?<![\w.])(?:\/[\w.-]+)+\//g

/** Returns the links, relative to `base`. */
function writePlots(run: Run, base: string, folder: string): Partial<Record<Section, string>> {
  const links: Partial<Record<Section, string>> = {}
  for (const [section, image] of plotsOf(run)) {
    const link = join(folder, `${section}.svg`)
    if (image === undefined) rmSync(join(base, link), { force: true })
    else writeFileSync(join(base, (links[section] = link)), image)
  }
  return links
}

export function writeReport(run: Run, dir: string): void {
  writeFileSync(join(dir, 'results.md'), `## Results\n\n${resultsMarkdown(run, writePlots(run, dir, '.'))}`)
}

/**
 * Updates the page's "Results" section; cases that the run lacks stay. Plots and JSON go into a directory named
 * after the page.
 */
export function publish(original: Run, page: string): void {
  const text = readFileSync(page, 'utf8')
  if (!RESULTS_SECTION.test(text)) throw new Error(`${page} has no "## Results" heading`)
  const steps = original.steps.map(step => ({ ...step, error: step.error?.replace(DIRECTORY_IN_PATH, '') }))
  const folder = basename(page, '.md')
  const file = join(dirname(page), folder, 'run.json')
  const run = existsSync(file) ? onTopOf(readRun(file), { ...original, steps }) : { ...original, steps }
  writeRun(file, run)
  const results = resultsMarkdown(run, writePlots(run, dirname(page), folder))
  writeFileSync(
    page,
    text.replace(RESULTS_SECTION, () => `\n${results}\nAll figures are in [run.json](${folder}/run.json).\n\n`),
  )
}
