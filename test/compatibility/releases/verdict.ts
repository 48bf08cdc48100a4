// Compares what failed with the list of known differences.

export interface Difference {
  /** The versions whose use of the package is affected. */
  readonly releases: readonly string[]
  /** Each name is that of a failure as the check prints it, or its first parts up to a ' > '. */
  readonly names: readonly string[]
  readonly reason: string
  /** The cases do not run. Each name is then 'FILE' or 'FILE > TITLE', which the release must have. */
  readonly omit?: true
}

export interface Verdict {
  readonly unlisted: string[]
  /** The listed names that match no failure. */
  readonly stale: string[]
}

const covers = (name: string, failure: string): boolean => `${failure} > `.startsWith(`${name} > `)

export function namesFor(differences: readonly Difference[], version: string): string[] {
  return differences.filter(({ releases }) => releases.includes(version)).flatMap(({ names }) => names)
}

export function judge(listed: readonly string[], failures: readonly string[]): Verdict {
  return {
    unlisted: failures.filter(failure => !listed.some(name => covers(name, failure))),
    stale: listed.filter(name => !failures.some(failure => covers(name, failure))),
  }
}
