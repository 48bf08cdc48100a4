// Keeps the prefixes of a database and the timers of its streams right, when a stream gets a key, loses it or changes
// its form.

import { unlessCorrupt } from '../../base/errors.js'
import type { Database } from '../../keyspace/database.js'
import type { KeyEntry } from '../../keyspace/key-entry.js'
import type { Keyspace } from '../../keyspace/keyspace.js'
import type { DatabaseExtension } from '../../keyspace/stream-keys.js'
import {
  hasOwnPolicy,
  limitsOf,
  membershipOf,
  policyOf,
  policyRecordOf,
  setMembership,
} from '../../types/queue/accessors.js'
import { createPolicy } from '../../types/queue/policy/creation.js'
import type { StreamPolicy } from '../../types/queue/policy/stream-policy.js'
import type { TimerIndex } from '../../types/queue/policy/timer-index.js'
import { enterAlone, leave, recount } from '../../types/queue/prefix/counting.js'
import type { StreamDatabase } from '../../types/queue/prefix/counting.js'
import { NO_PROFILE, uncounted } from '../../types/queue/prefix/membership.js'
import type { PrefixRegistry } from '../../types/queue/prefix/prefix-registry.js'
import type { PrefixSpace } from '../../types/queue/prefix/prefix-space.js'
import { INHERITED } from '../../types/queue/prefix/resolve.js'
import { GROUPS_AT_ONCE } from '../../types/stream/groups/many-groups.js'
import { PackedStream, Stream } from '../../types/stream/stream-api.js'
import type { StreamValue } from '../../types/stream/stream-api.js'

export class QueueDatabase implements DatabaseExtension, StreamDatabase {
  constructor(
    private readonly db: Database,
    private readonly keyspace: Pick<Keyspace, 'nowMs' | 'scope'>,
    readonly timers: TimerIndex,
    readonly prefixRegistry: PrefixRegistry,
  ) {}

  /** Undefined while it has no prefix definitions. */
  get prefixes(): PrefixSpace | undefined {
    const { spaces } = this.prefixRegistry
    return spaces.size === 0 ? undefined : spaces.get(this.db.index)
  }

  /** Whether any of its packed streams may have a policy of its own. */
  get hasOwnPolicies(): boolean {
    return this.prefixRegistry.ownPolicies.isUsedIn(this.generationNumber)
  }

  get isCluster(): boolean {
    return this.keyspace.scope !== undefined
  }

  get generationNumber(): number {
    return this.db.generationNumber
  }

  mayChange(key: string): boolean {
    return this.db.mayChange(key)
  }

  get mayTrack(): boolean {
    return this.prefixes !== undefined || this.hasOwnPolicies
  }

  isTracked({ name, isPacked }: Pick<KeyEntry, 'name' | 'isPacked'>): boolean {
    return this.prefixes?.covers(name) === true || (isPacked && this.hasOwnPolicies)
  }

  mayBeOutdated(key: string): boolean {
    return this.prefixes?.mayBeOutdated(key) === true
  }

  /** Gives the stream its policy record, unless it has one. */
  ensurePolicy(key: string, stream: Stream): StreamPolicy {
    if (policyOf(stream) === undefined) {
      createPolicy(stream)
      this.indexStream(key, stream)
    }
    return policyOf(stream)!
  }

  /**
   * Tells the timer index where a stream with a policy is. An incomplete index gets the stream's timers too, or
   * gets those of many groups from its rebuild.
   * Returns false if an unreadable group may have a timer that the index lacks.
   */
  indexStream(key: string, stream: Stream): boolean {
    const policy = policyOf(stream)
    if (policy === undefined) return true
    this.timers.setLocation(stream.object.id, { generation: this.generationNumber, key })
    policy.noteWrite()
    if (!this.timers.incomplete) return true
    policy.reindex()
    if (stream.groupCount > GROUPS_AT_ONCE) {
      this.timers.crowdedStreams.add(stream.object.id)
      return true
    }
    return unlessCorrupt(() => (stream.groups().forEach(group => policyRecordOf(group)?.reindex()), true), false)
  }

  noteSettled(key: string, isSettled: boolean): void {
    const entry = this.db.findEvenExpired(key)
    if (entry !== undefined) this.db.generation.setSettled(entry, isSettled)
  }

  /** A stream that comes under a prefix, or from one, stays unadopted until the command ends. */
  onAdded(entry: KeyEntry): void {
    const stream = entry.value as StreamValue
    const [membership, isAlone] = [membershipOf(stream), hasOwnPolicy(stream)]
    if (stream instanceof Stream) this.indexStream(entry.name, stream)
    if (membership !== undefined) setMembership(stream, uncounted(membership.profile))
    if (isAlone) {
      this.onReformed(entry.name, stream)
      this.#noteKeyChange(entry)
    }
    const wasMember = membership !== undefined && !(isAlone && membership.profile === NO_PROFILE)
    const hasInherited = wasMember || policyOf(stream)?.settings[INHERITED] !== undefined
    if (hasInherited || this.prefixes?.covers(entry.name) === true)
      this.prefixRegistry.spaceOf(this.db.index).adoption.addUnadopted(entry.name)
  }

  /** A stream that cannot be read stays in the totals. Under MAXTOTALBYTES, a pass counts anew. */
  onRemoving(entry: KeyEntry): void {
    if (!this.isTracked(entry)) return
    this.db.generation.rows.misses.blocking(() => {
      this.prefixes?.adoption.removeUnadopted(entry.name)
      const hasLeft = unlessCorrupt(() => {
        const stream = entry.value as StreamValue
        this.#noteKeyChange(entry)
        leave(this, entry.name, stream)
        if (hasOwnPolicy(stream)) this.countOwnPolicy(-1)
        return true
      }, false)
      if (!hasLeft && this.prefixes?.totals.all.some(({ prefix }) => entry.name.startsWith(prefix)))
        this.prefixes.rebuild()
    })
  }

  /** FSYNC ALWAYS covers a change to the key that leaves the stream itself alone. */
  onExpiring(entry: KeyEntry): void {
    if (entry.isPacked) this.#noteKeyChange(entry)
    else if (this.timers.streamCount > 0) unlessCorrupt(() => policyOf(entry.value as Stream)?.noteWrite(), undefined)
  }

  /** Under a prefix, the next recount removes the stream's timer. */
  onPromoting(key: string, stream: StreamValue): void {
    if (!hasOwnPolicy(stream)) return
    this.countOwnPolicy(-1)
    if (membershipOf(stream)!.profile === NO_PROFILE) leave(this, key, stream)
  }

  onReformed(key: string, stream: StreamValue): void {
    if (!(stream instanceof PackedStream)) return void this.indexStream(key, stream as Stream)
    if (hasOwnPolicy(stream)) {
      this.countOwnPolicy(1)
      enterAlone(stream)
    }
    // No reader needs waking: the stream has nothing new for it.
    recount(this, key, stream, { nowMs: this.keyspace.nowMs, wake: () => undefined })
  }

  onFlushed(generation: number, count: number): void {
    this.prefixRegistry.ownPolicies.count(generation, -Infinity)
    if (count > 0) this.prefixes?.flush()
    this.prefixRegistry.dropUnused()
  }

  /** A packed stream has got a policy of its own, or has lost one. */
  countOwnPolicy(delta: 1 | -1): void {
    this.prefixRegistry.ownPolicies.count(this.generationNumber, delta)
  }

  /** For FSYNC ALWAYS of a packed stream, which has no policy record to tell. */
  #noteKeyChange(entry: KeyEntry): void {
    if (!entry.isPacked) return
    const own = this.hasOwnPolicies ? unlessCorrupt(() => limitsOf(entry.value as StreamValue), undefined) : undefined
    if ((own?.fsync ?? this.prefixes?.profiles.of(entry.name)?.settings.fsync) !== undefined)
      this.prefixRegistry.needsSync = true
  }
}
