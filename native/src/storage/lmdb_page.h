// Verifies and seals the pages of an LMDB file. A seal is a checksum in a field that LMDB does not use, and covers all
// that LMDB follows or compares. Rows have checksums of their own, so their values are left out, and a bad byte in a
// value costs one row. Pages of earlier releases have no seal, and only their structure can be verified.
//
// This file is C, because both the addon and the project's build of LMDB include it. Layouts are those of lmdb 3 on
// 64-bit little-endian systems; docs/format/store.md draws them. No function reads out of bounds, whatever a page
// contains.
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

enum {
  // A page: number (8), transaction (8), seal (2), flags (2), bytes of node offsets (2), start of the nodes (2).
  kPageTransactionAt = 8,
  kPageSealAt = 16,
  kPageFlagsAt = 18,
  kOffsetBytesAt = 20,
  kNodesStartAt = 22,
  kPageHeaderBytes = 24,

  kBranchPage = 0x01,
  kLeafPage = 0x02,
  kOverflowPage = 0x04,
  // LMDB ignores these two flags.
  kSealedPage = 0x100,
  kFreeListPage = 0x200,

  // A node: value length (4) and flags (2), which in a branch refer to the child; key length (2), key, value.
  kNodeHeaderBytes = 8,
  // A node with this flag has, in place of its value: first page (8), transaction (8), number of pages (8).
  kLargeValue = 1,
  kLargeValueBytes = 24,
  // A node with this flag is the record of a table: flags (2) at 4, depth (2) at 6, rows (8) at 32, root (8) at 40.
  kTableRecord = 2,
  kTableRecordBytes = 48,
  // lmdb's binding copies a key into a buffer that has room for this many bytes.
  kKeyBytesMax = 2040,

  kMetaPages = 2,
  // In a meta page: the records of the free list and of the list of tables, the last page and the transaction.
  kMetaTreesAt = 48,
  kMetaSealAt = 96,
  kMetaTreesEnd = 160,
  // The upper half of a meta page's seal. The second mark says that the commit wrote both of its root pages.
  kMetaMark = 0x5ea1,
  kMetaMarkOwnRoots = 0x5ea2,

  // A page's version is this flag and the low 15 bits of the transaction that wrote the page.
  kVersionFlag = 0x8000,

  // The largest prime below 2^16. A flipped bit never changes a sum by a multiple of this prime.
  kSealModulus = 65521,
};

static inline uint16_t LmdbU16(const uint8_t* at) {
  uint16_t value;
  memcpy(&value, at, sizeof value);
  return value;
}

static inline uint32_t LmdbU32(const uint8_t* at) {
  uint32_t value;
  memcpy(&value, at, sizeof value);
  return value;
}

static inline uint64_t LmdbU64(const uint8_t* at) {
  uint64_t value;
  memcpy(&value, at, sizeof value);
  return value;
}

static inline uint16_t LmdbVersion(uint64_t transaction) { return (uint16_t)(transaction | kVersionFlag); }

// A reference to a branch or a leaf has 48 bits: a version and a page number of 32 bits, or only a page number.
static inline uint64_t LmdbReference(uint64_t number, uint16_t version) {
  return number <= UINT32_MAX ? number | (uint64_t)version << 32 : number;
}

// 0 for a reference without a version.
static inline uint16_t LmdbVersionOf(uint64_t reference) { return reference >> 47 == 1 ? reference >> 32 : 0; }

static inline uint64_t LmdbPageOf(uint64_t reference) {
  return LmdbVersionOf(reference) == 0 ? reference : (uint32_t)reference;
}

// Whether `header` begins an earlier large value than the one that `transaction` wrote to page `number`. Any other
// wrong content fails the value's checksum.
static inline bool LmdbIsStaleValue(const uint8_t* header, uint64_t number, uint64_t transaction) {
  return LmdbU64(header) == number && LmdbU64(header + kPageTransactionAt) < transaction;
}

// Fletcher's sums over 16-bit words.
typedef struct {
  uint64_t plain, weighted;
} LmdbSum;

static inline void LmdbSumAdd(LmdbSum* sum, const uint8_t* bytes, size_t length) {
  uint64_t plain = sum->plain, weighted = sum->weighted;
  for (size_t at = 0; at + 1 < length; at += 2) weighted += plain += LmdbU16(bytes + at);
  if (length % 2 != 0) weighted += plain += bytes[length - 1];
  sum->plain = plain;
  sum->weighted = weighted;
}

// Sums the first `length` bytes of a page, except the seal.
static inline LmdbSum LmdbSumOfStart(const uint8_t* page, size_t length) {
  LmdbSum sum = {0, 0};
  LmdbSumAdd(&sum, page, kPageSealAt);
  LmdbSumAdd(&sum, page + kPageFlagsAt, length - kPageFlagsAt);
  return sum;
}

static inline bool LmdbIsSealed(const uint8_t* page) { return (LmdbU16(page + kPageFlagsAt) & kSealedPage) != 0; }

static inline const uint8_t* LmdbNodeAt(const uint8_t* page, size_t index) {
  return page + kPageHeaderBytes + LmdbU16(page + kPageHeaderBytes + 2 * index);
}

static inline bool LmdbIsTableRecord(const uint8_t* record) {
  const bool is_empty = LmdbU64(record + 40) == UINT64_MAX;
  return LmdbU16(record + 4) == 0 && is_empty == (LmdbU16(record + 6) == 0) &&
         is_empty == (LmdbU64(record + 32) == 0) && LmdbU64(record + 40) >= kMetaPages;
}

// Whether a leaf's node is valid. The caller has checked that the node lies within its page.
static inline bool LmdbIsLeafNode(const uint8_t* node, size_t page_bytes, uint64_t page_count) {
  const uint8_t* const value = node + kNodeHeaderBytes + LmdbU16(node + 6);
  if (LmdbU16(node + 6) == 0) return false;
  if (LmdbU16(node + 4) == kTableRecord) return LmdbU32(node) == kTableRecordBytes && LmdbIsTableRecord(value);
  if (LmdbU16(node + 4) != kLargeValue) return LmdbU16(node + 4) == 0;
  const uint64_t first = LmdbU64(value), pages = LmdbU64(value + 16);
  return first >= kMetaPages && first < page_count && pages <= page_count - first &&
         kPageHeaderBytes + (uint64_t)LmdbU32(node) <= pages * page_bytes;
}

// The seal that a branch or a leaf should have, or -1 if its structure is invalid.
static inline int32_t LmdbTreeSeal(const uint8_t* page, size_t page_bytes, uint64_t page_count) {
  const unsigned flags = LmdbU16(page + kPageFlagsAt), kind = flags & ~(kSealedPage | kFreeListPage);
  const size_t offset_bytes = LmdbU16(page + kOffsetBytesAt), start = LmdbU16(page + kNodesStartAt);
  const size_t body_bytes = page_bytes - kPageHeaderBytes;
  if (kind != kBranchPage && kind != kLeafPage) return -1;
  if (offset_bytes == 0 || offset_bytes % 2 != 0 || offset_bytes > start || start > body_bytes) return -1;
  LmdbSum sum = LmdbSumOfStart(page, kPageHeaderBytes + offset_bytes);
  size_t used = 0;
  for (size_t i = 0; i < offset_bytes / 2; i++) {
    const size_t at = LmdbU16(page + kPageHeaderBytes + 2 * i);
    if (at < start || at % 2 != 0 || at + kNodeHeaderBytes > body_bytes) return -1;
    const uint8_t* const node = page + kPageHeaderBytes + at;
    const size_t key_bytes = LmdbU16(node + 6), node_flags = LmdbU16(node + 4);
    const size_t value_bytes =
        kind == kBranchPage ? 0 : node_flags == kLargeValue ? (size_t)kLargeValueBytes : LmdbU32(node);
    const size_t bytes = kNodeHeaderBytes + key_bytes + value_bytes;
    if (key_bytes > kKeyBytesMax || at + bytes > body_bytes) return -1;
    if (kind == kLeafPage && !LmdbIsLeafNode(node, page_bytes, page_count)) return -1;
    const bool holds_row = node_flags == 0 && (flags & kFreeListPage) == 0;
    LmdbSumAdd(&sum, node, holds_row ? bytes - value_bytes : bytes);
    used += bytes + bytes % 2;
  }
  // LMDB leaves no gap between nodes.
  return used == body_bytes - start ? (int32_t)(sum.weighted % kSealModulus) : -1;
}

// The caller has verified the page's structure. The first key of a branch is skipped, because LMDB never compares it.
static inline bool LmdbKeysAscend(const uint8_t* page, bool has_integer_keys) {
  const size_t count = LmdbU16(page + kOffsetBytesAt) / 2;
  const uint8_t* before = NULL;
  for (size_t i = (LmdbU16(page + kPageFlagsAt) & kBranchPage) != 0 ? 1 : 0; i < count; i++) {
    const uint8_t* const node = LmdbNodeAt(page, i);
    const size_t bytes = LmdbU16(node + 6);
    if (has_integer_keys && (bytes != 8 || LmdbU64(node + kNodeHeaderBytes) == 0)) return false;
    if (before != NULL && has_integer_keys) {
      if (LmdbU64(before + kNodeHeaderBytes) >= LmdbU64(node + kNodeHeaderBytes)) return false;
    } else if (before != NULL) {
      const size_t bytes_before = LmdbU16(before + 6);
      const int order =
          memcmp(before + kNodeHeaderBytes, node + kNodeHeaderBytes, bytes_before < bytes ? bytes_before : bytes);
      if (order > 0 || (order == 0 && bytes_before >= bytes)) return false;
    }
    before = node;
  }
  return true;
}

// Whether `page` is the intact branch or leaf that `reference` names, in a file of `page_count` pages.
static inline bool LmdbIsTreePage(const uint8_t* page, size_t page_bytes, uint64_t reference, uint64_t page_count,
                                  bool in_free_list) {
  if (LmdbU64(page) != LmdbPageOf(reference)) return false;
  const uint16_t version = LmdbVersionOf(reference);
  if (version != 0 && version != LmdbVersion(LmdbU64(page + kPageTransactionAt))) return false;
  const int32_t seal = LmdbTreeSeal(page, page_bytes, page_count);
  if (seal < 0) return false;
  const bool is_lone_child = (LmdbU16(page + kPageFlagsAt) & kBranchPage) != 0 && LmdbU16(page + kOffsetBytesAt) == 2;
  if (is_lone_child && !in_free_list) return false;
  return LmdbIsSealed(page) ? seal == LmdbU16(page + kPageSealAt) : LmdbKeysAscend(page, in_free_list);
}

// The seal of a free-list record that is stored in overflow pages.
static inline uint16_t LmdbLargeValueSeal(const uint8_t* first_page, size_t page_bytes, uint64_t pages) {
  uint64_t seal = LmdbSumOfStart(first_page, page_bytes).weighted % kSealModulus;
  for (uint64_t i = 1; i < pages; i++) {
    LmdbSum sum = {0, 0};
    LmdbSumAdd(&sum, first_page + i * page_bytes, page_bytes);
    seal = (seal * 257 + sum.weighted) % kSealModulus;
  }
  return (uint16_t)seal;
}

// Whether a record of the free list is intact: a count, then page numbers, each perhaps after a negative run length.
// `first_page` is null for a record that lies in its leaf, and otherwise points to the record's `pages` overflow pages.
static inline bool LmdbIsFreeRecord(const uint8_t* record, size_t bytes, const uint8_t* first_page, size_t page_bytes,
                                    uint64_t pages, uint64_t page_count) {
  if (first_page != NULL && LmdbIsSealed(first_page) &&
      LmdbLargeValueSeal(first_page, page_bytes, pages) != LmdbU16(first_page + kPageSealAt)) {
    return false;
  }
  if (first_page != NULL && (LmdbU16(first_page + kPageFlagsAt) & kOverflowPage) == 0) return false;
  if (bytes < 8 || LmdbU64(record) >= bytes / 8) return false;
  for (uint64_t i = 1; i <= LmdbU64(record); i++) {
    const uint64_t entry = LmdbU64(record + 8 * i);
    if (entry == 1 || (entry >= page_count && 0 - entry >= page_count)) return false;
  }
  return true;
}

// The seal of a meta page, given its bytes from kMetaTreesAt on. The seal is never 0, which stands for no seal.
static inline uint32_t LmdbMetaSeal(const uint8_t* trees) {
  LmdbSum sum = {0, 0};
  LmdbSumAdd(&sum, trees, kMetaSealAt - kMetaTreesAt);
  LmdbSumAdd(&sum, trees + kMetaSealAt + 4 - kMetaTreesAt, kMetaTreesEnd - kMetaSealAt - 4);
  const bool has_own_roots = LmdbU16(trees + kMetaSealAt + 2 - kMetaTreesAt) == kMetaMarkOwnRoots;
  return (uint32_t)(has_own_roots ? kMetaMarkOwnRoots : kMetaMark) << 16 | (uint32_t)(sum.weighted % kSealModulus);
}
