// Changes the text of a TypeScript file at the places of its syntax nodes.

import { createRequire } from 'node:module'
import type { Node } from 'typescript'

/** An import would first scan the whole compiler for its export names. */
export const ts = createRequire(import.meta.url)('typescript') as typeof import('typescript')

/** Replaces each node with its text. Lines keep their numbers, and an edit inside another edit is dropped. */
export function edited(text: string, edits: ReadonlyMap<Node, string>): string {
  let [result, at] = ['', 0]
  for (const [node, replacement] of [...edits].sort(([a], [b]) => a.getStart() - b.getStart() || b.end - a.end)) {
    if (node.getStart() < at) continue
    result += text.slice(at, node.getStart()) + replacement + node.getText().replace(/[^\n]/g, '')
    at = node.end
  }
  return result + text.slice(at)
}

export function descendants(node: Node, found: Node[] = []): Node[] {
  node.forEachChild(child => void (found.push(child), descendants(child, found)))
  return found
}
