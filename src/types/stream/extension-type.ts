// Opens, checks and copies extensions. There is one type of them, which types.ts registers.

import { assert } from '../../base/assert.js'
import type { StreamId } from '../../base/stream-id.js'
import type { Inspection } from '../../storage/btree/inspection.js'
import type { Steps } from '../../base/steps.js'
import type { CopyStep, PartCopy } from './copy/copy-step.js'
import type { GroupExtension, PackedExtension, PagedExtension } from './extension.js'
import type { MetadataRow } from './metadata-row.js'
import type { StreamGroup, StreamValue } from './stream-value.js'

/** The extension of a paged stream as a part of its copy. */
export interface ExtensionCopy extends PartCopy {
  /** As advance(), for a group with an extension, which has not changed since `target` was created. */
  advanceGroup(source: StreamGroup, target: StreamGroup, step: CopyStep): boolean
  /** After the last pass. */
  finish(): void
}

export interface ExtensionType {
  /** These three throw CorruptionError. */
  openPaged(stream: MetadataRow, stored: Buffer): PagedExtension
  openGroup(group: StreamGroup, stored: Buffer): GroupExtension
  openPacked(stream: StreamValue): PackedExtension<StreamGroup>
  /** Checks the extension of a paged stream, or of one of its groups. */
  check(inspection: Inspection, stream: StreamValue | undefined, group?: StreamGroup): void
  /** As KeyValue.purge(), of the extensions of a paged stream and of its groups. */
  purge(stream: StreamValue & MetadataRow): Steps
  /** Checks the section of a packed stream whose header is intact. @throws CorruptionError */
  checkSection(record: NonNullable<StreamValue['record']>): void
  /** Whether the extensions of a small paged stream would fit in a packed record. */
  isSmall(stream: StreamValue): boolean
  /**
   * Copies all extensions, once `target` has everything else of `source`. False if they do not fit in a packed target.
   * @param salvageStep skips what is corrupt, and is called between changes
   */
  copy(source: StreamValue, target: StreamValue, salvageStep?: () => void): boolean
  /** For COPY. Both streams are paged, and `target` has no extension yet. */
  copyInSteps(source: MetadataRow, target: MetadataRow): ExtensionCopy
  /** The first ID from `from` on that is not in a run of entries which an indexed group has yet to deliver. */
  pastUnread(stream: StreamValue, from: StreamId): StreamId
}

let registered: ExtensionType | undefined

export function registerExtensionType(type: ExtensionType): void {
  registered = type
}

/** Only for a stream that has an extension. */
export function extensionType(): ExtensionType {
  assert(registered !== undefined, 'the extension type is registered before a stream uses it')
  return registered
}
