// Copies the policies of a paged stream and of its groups in steps, for COPY. A tree that changes is copied anew.

import type { CopyStep } from '../../stream/copy/copy-step.js'
import type { ExtensionCopy } from '../../stream/extension-type.js'
import type { ConsumerGroup } from '../../stream/groups/group.js'
import type { Stream } from '../../stream/stream.js'
import { policyOf, policyRecordOf } from '../accessors.js'
import { createGroupPolicy, createPolicy } from './creation.js'
import type { ItemTree } from './item-tree.js'
import type { StreamPolicy } from './stream-policy.js'

export class PolicyCopy implements ExtensionCopy {
  readonly #source: StreamPolicy
  /** Has no settings until the end, so that nothing acts on its trees. */
  readonly #target: StreamPolicy
  /** For each tree of the stream, the version from which its copy was made. */
  readonly #versions: number[] = []
  #tree = 0
  #isInTree = false

  constructor(source: Stream, target: Stream) {
    this.#source = policyOf(source)!
    this.#target = target.rows.misses.blocking(() => createPolicy(target))
  }

  beginPass(): void {
    this.#tree = 0
  }

  advance(step: CopyStep): boolean {
    const number = this.#tree
    const tree = this.#source.trees.at(number)
    if (tree === undefined) return true
    const copy = this.#target.tree(number)
    if (!this.#isInTree && tree.version !== this.#versions[number]) {
      if (copy.count > 0) step.write({ rows: 1 }, () => copy.clear())
      this.#versions[number] = tree.version
    }
    this.#isInTree = tree.version === this.#versions[number] && copy.count < tree.count
    if (this.#isInTree) copyPage(tree, copy, step)
    else this.#tree++
    return false
  }

  advanceGroup(source: ConsumerGroup, target: ConsumerGroup, step: CopyStep): boolean {
    const policy = policyRecordOf(source)!
    if (policyRecordOf(target) === undefined) {
      step.write({ rows: 4 }, () => createGroupPolicy(target).record.copyScalars(policy))
    }
    const copy = policyRecordOf(target)!
    const number = policy.trees.findIndex((tree, i) => copy.tree(i).count < tree.count)
    if (number >= 0) copyPage(policy.tree(number), copy.tree(number), step)
    return number < 0
  }

  finish(): void {
    this.#target.copyScalars(this.#source)
  }
}

function copyPage(source: ItemTree, target: ItemTree, step: CopyStep): void {
  const page = source.pageAt(target.count)
  step.write({ entries: page.count, bytes: page.bodyBytes }, () => target.appendCopy(page))
}
