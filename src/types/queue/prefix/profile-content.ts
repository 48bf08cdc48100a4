// What a profile gives its streams, as a text. Unlike a profile's number, it is the same on a primary and its replicas.

import type { GroupPolicy } from '../delivery/group-policy.js'
import type { Scalars } from '../policy/policy-codec.js'
import { shapeOf, sorted } from './catalog.js'
import type { Definition } from './catalog.js'
import { inherit, overlay } from './resolve.js'

export type ProfileContent = [settings: Scalars, groups: [string, GroupPolicy][], queues: number[], prefix: string]

export type QueueIdOf = (prefix: string, group: string) => number

/**
 * @param chain the definitions that apply, shortest first
 * @param excluded the groups that the streams go without
 */
export function contentOf(chain: readonly Definition[], excluded: readonly string[], queueIdOf: QueueIdOf): string {
  const groups = new Map<string, GroupPolicy>()
  const queues: number[] = []
  for (const definition of chain) {
    for (const { name, settings } of definition.groups.filter(group => !excluded.includes(group.name))) {
      groups.set(name, overlay(groups.get(name), settings))
      queues.push(queueIdOf(definition.prefix, name))
    }
  }
  const inEffect = (defaults: Scalars): Scalars => sorted(inherit({}, defaults))
  const content: ProfileContent = [
    inEffect(Object.assign({}, ...chain.map(definition => definition.settings)) as Scalars),
    Array.from(groups, ([name, own]) => [name, inEffect(own)]),
    queues,
    chain.at(-1)!.prefix,
  ]
  return JSON.stringify(content)
}

/**
 * The content with the values that the definitions have now. Undefined if more than values and pauses has changed.
 * @param keepsCheckedValues undefined also if one of the CHECKED_SETTINGS has changed
 */
export function updatedContent(
  content: string,
  definitions: readonly Definition[],
  queueIdOf: QueueIdOf,
  keepsCheckedValues: boolean,
): string | undefined {
  const shapeOfContent = (text: string): string => {
    const [settings, groups, ...rest] = JSON.parse(text) as ProfileContent
    const shapes = groups.map(([name, policy]) => [name, shapeOf(policy, keepsCheckedValues)])
    return JSON.stringify([shapeOf(settings, keepsCheckedValues), shapes, rest])
  }
  const [, groups, , longest] = JSON.parse(content) as ProfileContent
  const chain = definitions.filter(({ prefix }) => longest.startsWith(prefix))
  const names = new Set(groups.map(([name]) => name))
  const excluded = chain.flatMap(one => one.groups.map(({ name }) => name)).filter(name => !names.has(name))
  const shape = shapeOfContent(content)
  // A dead-letter stream goes without the first definitions.
  for (let skipped = 0; skipped < chain.length; skipped++) {
    const updated = contentOf(chain.slice(skipped), excluded, queueIdOf)
    if (shapeOfContent(updated) === shape) return updated
  }
  return undefined
}
