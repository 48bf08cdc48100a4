// Reads rows of an LMDB file with pread, so that a row costs its own bytes and a read can be tried without waiting.
// The caller holds a read transaction that keeps the tree's pages from being reused. Layouts are those of lmdb 3 on
// 64-bit little-endian systems. No content of the file can make it read or write out of bounds.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <mutex>
#include <span>
#include <string>
#include <string_view>

#include "storage/block_offsets.h"
#include "storage/row_codec.h"

namespace millrace {

using ByteSpan = std::span<const uint8_t>;

// src/native/row-file.ts repeats these numbers and the flags.
enum RowStatus : int64_t {
  kRowMissing = -1,
  kRowNotCached = -2,
  kRowBadTree = -3,
  kRowUnreadable = -4,
  kRowBadChecksum = -5,
  kRowNoMemory = -6,
};

enum RowFlag : uint32_t {
  // The value may be compressed.
  kRowCompressed = 1,
  // The value ends with a checksum, which is verified.
  kRowChecksummed = 2,
  // Only the bytes from `from` on are wanted, as many as the target holds.
  kRowPart = 4,
  // A value that exceeds the target is still read, into the kernel's cache.
  kRowWarms = 8,
};
// A query's flags hold the table number from this bit up, because a row's checksum covers the table number.
constexpr unsigned kRowTableShift = 8;

// Whether long runs are read past the kernel's cache, and which call tells that they are not in it.
// src/native/row-file.ts repeats the order.
enum class DirectReads { kOff, kByCachestat, kByMincore };

struct RowQuery {
  uint64_t transaction;
  // A reference; see LmdbReference().
  uint64_t root;
  std::string_view key;
  uint32_t flags;
  uint64_t from;
  uint8_t* target;
  size_t capacity;
  // Set by a read that located the value, so that another attempt need not search again.
  Extent extent;
};

// A thread's working buffer. It comes from mmap, because a thread that calls malloc gets an arena of its own.
class Scratch {
 public:
  // So much stays mapped between two jobs.
  static constexpr size_t kKeptBytes = 512 * 1024;

  Scratch() = default;
  Scratch(const Scratch&) = delete;
  ~Scratch() { Release(); }
  // Null when there is no memory. The contents do not survive growth.
  uint8_t* Room(size_t bytes);
  const uint8_t* data() const { return data_; }
  // Frees the buffer if a large value has made it grow.
  void Shrink();

  ZstdDecoder zstd;

 private:
  void Release();
  uint8_t* data_ = nullptr;
  size_t bytes_ = 0;
};

// Any thread may use it, with a scratch buffer of its own.
class RowFile {
 public:
  // kCachedOrAdvise is kCachedOnly for a thread that will wait later: a miss has the kernel fetch the bytes.
  enum class Mode { kWait, kCachedOnly, kCachedOrAdvise };

  // A read past the kernel's cache has an offset, a length and a target that are multiples of this.
  static constexpr size_t kDirectAlignment = 4096;

  // Takes over the descriptors. `direct_fd` is the same file with O_DIRECT, or negative.
  RowFile(int fd, int direct_fd, size_t page_bytes, std::string dictionary);
  RowFile(const RowFile&) = delete;
  ~RowFile();

  // Returns a RowStatus or the length of the value. If that exceeds the capacity, the target's contents are undefined.
  int64_t Read(RowQuery& query, Mode mode, Scratch& scratch);

  // Sets the query's extent, and `value` too if the value lies in a leaf that was just read into the scratch buffer.
  int64_t Locate(RowQuery& query, Mode mode, Scratch& scratch, const uint8_t** value);
  int64_t ReadAt(uint64_t offset, size_t bytes, uint8_t* target, Mode mode) const;
  // Whether a direct read is possible, and the kernel's cache has less than half of these bytes.
  // They are at most Scratch::kKeptBytes.
  bool IsUncached(uint64_t offset, uint64_t bytes) const;
  // Reads past the kernel's cache, up to the next multiple of the alignment. After a failure, ReadAt() tells why.
  bool ReadDirect(uint64_t offset, size_t bytes, uint8_t* target) const;
  // Ends a read whose stored bytes are in memory, outside the target. Returns as Read().
  int64_t Decode(const RowQuery& query, ByteSpan stored, Scratch& scratch) const;
  // Whether the header before a value with pages of its own belongs to an earlier value.
  bool IsStale(const Extent& extent, const uint8_t* header) const;
  // Asks the kernel to prefetch these bytes of the file.
  void Advise(uint64_t offset, uint64_t bytes) const;

  bool reads_without_waiting() const { return takes_nowait_ || is_in_memory_; }
  DirectReads direct_reads() const { return direct_reads_; }

  // Asks the kernel to prefetch the value, or the requested part. Reads only the tree's pages, and returns as Locate().
  int64_t ReadAhead(RowQuery& query, Mode mode, Scratch& scratch);

  // The same for a whole tree. `has_large_values` says whether any lie in pages of their own.
  void ReadTreeAhead(uint64_t root, unsigned depth, bool has_large_values, const std::atomic<bool>& stop);

 private:
  static constexpr size_t kBranchSlots = 256;
  static constexpr size_t kLeafSlots = 256;
  struct PageTag {
    uint64_t transaction = 0;
    uint64_t reference = 0;
  };

  DirectReads ProbeDirectReads() const;
  // Reads a whole value that has pages of its own, into `target` or else into the scratch buffer.
  int64_t ReadLargeValue(const Extent& extent, uint8_t* target, Mode mode, Scratch& scratch,
                         const uint8_t** value) const;
  int64_t ReadTreePage(uint64_t reference, Mode mode, Scratch& scratch, const uint8_t** page) const;
  // These two need the lock. The result is null for a page that is not cached.
  const uint8_t* CachedPage(uint64_t transaction, uint64_t reference) const;
  void CachePage(uint64_t transaction, uint64_t reference, const uint8_t* page);

  const int fd_;
  const int direct_fd_;
  const size_t page_bytes_;
  const std::string dictionary_;
  // The file system has no device behind it.
  bool is_in_memory_ = false;
  bool takes_nowait_ = true;
  DirectReads direct_reads_ = DirectReads::kOff;
  // Guards the members below, and is never held during a system call that reads.
  std::mutex mutex_;
  // Two direct-mapped caches of verified pages: the slots for branches, followed by those for leaves.
  Scratch pages_;
  PageTag tags_[kBranchSlots + kLeafSlots];
  BlockOffsets blocks_;
};

}  // namespace millrace
