#include "storage/row_file.h"

#include <fcntl.h>
#include <lz4.h>
#include <linux/magic.h>
#include <sys/mman.h>
#include <sys/uio.h>
#include <sys/vfs.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <utility>

#include "check.h"
#include "storage/crc32c.h"
#include "storage/lmdb_page.h"

namespace millrace {
namespace {

static_assert(sizeof(size_t) == 8 && __BYTE_ORDER__ == __ORDER_LITTLE_ENDIAN__, "LMDB's layout depends on both");

constexpr size_t kScratchBytes = 128 * 1024;
constexpr unsigned kDepthMax = 32;
constexpr uint64_t kPagesMax = uint64_t{1} << 40;
constexpr size_t kChecksumBytes = 4;

// A value that begins with this byte or a higher one is compressed: 254 and a length of 3 bytes, or 255 and one of 7.
constexpr uint8_t kCompressedMark = 250;
constexpr uint64_t kCompressionRatioMax = 255;

struct Node {
  std::string_view key;
  uint32_t value_bytes;
  uint16_t flags;
  // Where the value begins in its page.
  size_t value_at;

  uint64_t Child() const { return value_bytes | uint64_t{flags} << 32; }
};

// A page that LmdbIsTreePage() has accepted.
struct TreePage {
  const uint8_t* bytes;
  size_t length;

  bool IsBranch() const { return (LmdbU16(bytes + kPageFlagsAt) & kBranchPage) != 0; }
  size_t Count() const { return LmdbU16(bytes + kOffsetBytesAt) / 2; }

  Node NodeAt(size_t index) const {
    const uint8_t* const node = LmdbNodeAt(bytes, index);
    const size_t key_bytes = LmdbU16(node + 6);
    return {{reinterpret_cast<const char*>(node + kNodeHeaderBytes), key_bytes},
            LmdbU32(node),
            LmdbU16(node + 4),
            static_cast<size_t>(node - bytes) + kNodeHeaderBytes + key_bytes};
  }

  // The last node whose key is not above `key`, or else the first.
  Node Search(std::string_view key) const {
    size_t low = 0;
    for (size_t high = Count(); high - low > 1;) {
      const size_t middle = (low + high) / 2;
      (NodeAt(middle).key <= key ? low : high) = middle;
    }
    return NodeAt(low);
  }

  // Locates the value of one of this leaf's nodes, given the reference to the leaf.
  Extent ExtentOf(const Node& node, uint64_t leaf) const {
    if (node.flags != kLargeValue) return {LmdbPageOf(leaf) * length + node.value_at, node.value_bytes};
    const uint8_t* const place = bytes + node.value_at;
    return {LmdbU64(place) * length + kPageHeaderBytes, node.value_bytes, LmdbU64(place + 8)};
  }
};

// Must match placeChecksum() in src/storage/lmdb/row-checksum.ts.
uint32_t PlaceChecksum(const RowQuery& query) {
  const uint32_t table = query.flags >> kRowTableShift;
  return Crc32c(0, reinterpret_cast<const uint8_t*>(query.key.data()), query.key.size()) ^ (table + 1) * 0x9e3779b1u;
}

bool IsWorker(RowFile::Mode mode) { return mode == RowFile::Mode::kWorker || mode == RowFile::Mode::kWorkerCachedOnly; }

int64_t Verified(const RowQuery& query, int64_t result) {
  const auto bytes = static_cast<size_t>(result);
  if (result < 0 || bytes > query.capacity || (query.flags & kRowChecksummed) == 0) return result;
  if (bytes < kChecksumBytes) return kRowBadChecksum;
  const size_t end = bytes - kChecksumBytes;
  const uint32_t place = LmdbU32(query.target + end) ^ Crc32c(0, query.target, end);
  // The checksum of a row from before format 12 covers only its value.
  return place == 0 || place == PlaceChecksum(query) ? result : kRowBadChecksum;
}

}  // namespace

uint8_t* Scratch::Room(size_t bytes) {
  if (data_ != nullptr && bytes <= bytes_) return data_;
  Release();
  bytes = std::max(bytes, kScratchBytes);
  void* const mapped = mmap(nullptr, bytes, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
  if (mapped == MAP_FAILED) return nullptr;
  bytes_ = bytes;
  return data_ = static_cast<uint8_t*>(mapped);
}

void Scratch::Shrink() {
  if (bytes_ > kScratchBytes) Release();
}

void Scratch::Release() {
  if (data_ != nullptr) munmap(std::exchange(data_, nullptr), std::exchange(bytes_, 0));
}

RowFile::RowFile(int fd, size_t page_bytes, std::string dictionary)
    : fd_(fd), page_bytes_(page_bytes), dictionary_(std::move(dictionary)) {
  posix_fadvise(fd, 0, 0, POSIX_FADV_RANDOM);
  struct statfs system = {};
  is_in_memory_ = fstatfs(fd, &system) == 0 && (system.f_type == TMPFS_MAGIC || system.f_type == RAMFS_MAGIC);
  uint8_t byte = 0;
  const iovec range = {&byte, 1};
  takes_nowait_ = preadv2(fd, &range, 1, 0, RWF_NOWAIT) >= 0 || errno == EAGAIN || errno == EINTR;
}

RowFile::~RowFile() { close(fd_); }

int64_t RowFile::ReadAt(uint64_t offset, size_t bytes, uint8_t* target, Mode mode) const {
  if (mode == Mode::kRemembered) return kRowNotCached;
  if ((mode == Mode::kCachedOnly || mode == Mode::kWorkerCachedOnly) && !is_in_memory_) {
    if (!takes_nowait_) return kRowNotCached;
    const iovec range = {target, bytes};
    // Any failure counts as a miss, because the blocking read reports real errors.
    const ssize_t got = preadv2(fd_, &range, 1, static_cast<off_t>(offset), RWF_NOWAIT);
    return got == static_cast<ssize_t>(bytes) ? 0 : int64_t{kRowNotCached};
  }
  for (size_t done = 0; done < bytes;) {
    const ssize_t got = pread(fd_, target + done, bytes - done, static_cast<off_t>(offset + done));
    if (got > 0) done += static_cast<size_t>(got);
    else if (got < 0 && errno == ENOMEM) return kRowNoMemory;
    else if (got == 0 || errno != EINTR) return kRowUnreadable;
  }
  return 0;
}

int64_t RowFile::ReadLargeValue(const Extent& extent, uint8_t* target, Mode mode, Scratch& scratch,
                                const uint8_t** value) const {
  // Copying a small value costs less than a second system call for its header.
  const bool is_split = target != nullptr && kPageHeaderBytes + extent.bytes > kScratchBytes;
  const uint64_t start = extent.offset - kPageHeaderBytes, bytes = kPageHeaderBytes + (is_split ? 0 : extent.bytes);
  uint8_t* const header = scratch.Room(bytes);
  if (header == nullptr) return kRowNoMemory;
  if (const int64_t status = is_split ? ReadAt(extent.offset, extent.bytes, target, mode) : 0; status < 0) {
    return status;
  }
  if (const int64_t status = ReadAt(start, bytes, header, mode); status < 0) return status;
  *value = is_split ? target : header + kPageHeaderBytes;
  return LmdbIsStaleValue(header, start / page_bytes_, extent.transaction) ? int64_t{kRowBadChecksum} : 0;
}

int64_t RowFile::ReadTreePage(uint64_t transaction, uint64_t reference, Mode mode, Scratch& scratch,
                              const uint8_t** page) {
  const uint64_t number = LmdbPageOf(reference);
  if (number < kMetaPages || number >= kPagesMax) return kRowBadTree;
  uint8_t* const slots = IsWorker(mode) ? nullptr : pages_.Room((kBranchSlots + kLeafSlots) * page_bytes_);
  const size_t branch_slot = number % kBranchSlots, leaf_slot = kBranchSlots + number % kLeafSlots;
  for (const size_t slot : {branch_slot, leaf_slot}) {
    if (slots == nullptr || tags_[slot].reference != reference || tags_[slot].transaction != transaction) continue;
    *page = slots + slot * page_bytes_;
    return 0;
  }
  uint8_t* const bytes = scratch.Room(page_bytes_);
  if (bytes == nullptr) return kRowNoMemory;
  if (const int64_t status = ReadAt(number * page_bytes_, page_bytes_, bytes, mode); status < 0) return status;
  if (!LmdbIsTreePage(bytes, page_bytes_, reference, kPagesMax, false)) return kRowBadTree;
  if (slots != nullptr) {
    const size_t slot = TreePage{bytes, page_bytes_}.IsBranch() ? branch_slot : leaf_slot;
    std::memcpy(slots + slot * page_bytes_, bytes, page_bytes_);
    tags_[slot] = {transaction, reference};
  }
  *page = bytes;
  return 0;
}

int64_t RowFile::Locate(RowQuery& query, Mode mode, Scratch& scratch, const uint8_t** value, uint64_t& reference) {
  const bool is_block = !IsWorker(mode) && (query.flags & kRowPart) != 0;
  if (is_block) query.extent = blocks_.Find(query.transaction, query.root, query.key);
  if (query.extent.offset != 0) return 0;
  reference = query.root;
  for (unsigned depth = 0; depth < kDepthMax; depth++) {
    TreePage page = {nullptr, page_bytes_};
    if (const int64_t status = ReadTreePage(query.transaction, reference, mode, scratch, &page.bytes); status < 0) {
      return status;
    }
    const Node node = page.Search(query.key);
    if (page.IsBranch()) {
      reference = node.Child();
      continue;
    }
    for (size_t i = 0; is_block && i < page.Count(); i++) {
      const Node block = page.NodeAt(i);
      blocks_.Add(query.transaction, query.root, block.key, page.ExtentOf(block, reference));
    }
    if (node.key != query.key) return kRowMissing;
    query.extent = page.ExtentOf(node, reference);
    // A leaf's seal does not cover its values, so a cached leaf supplies only the location of a value.
    if (node.flags != kLargeValue && page.bytes == scratch.data()) *value = page.bytes + node.value_at;
    return 0;
  }
  return kRowBadTree;
}

int64_t RowFile::Read(RowQuery& query, Mode mode, Scratch& scratch) {
  CHECK(IsWorker(mode) || pthread_equal(pthread_self(), owner_), "only the owner uses what the file remembers");
  const uint8_t* stored = nullptr;
  if (query.extent.offset == 0) {
    uint64_t leaf = 0;
    if (const int64_t status = Locate(query, mode, scratch, &stored, leaf); status < 0) return status;
  }
  const bool is_part = (query.flags & kRowPart) != 0;
  const uint64_t from = is_part ? query.from : 0;
  const uint64_t bytes = is_part ? query.capacity : query.extent.bytes;
  if (from + bytes > query.extent.bytes) return kRowMissing;
  const bool may_be_compressed = (query.flags & kRowCompressed) != 0 && bytes > 0;
  if (stored != nullptr) {
    stored += from;
  } else {
    // Read straight into the target unless the value is probably compressed. One that fills it exactly seldom is.
    const bool is_direct = may_be_compressed ? bytes == query.capacity : bytes <= query.capacity;
    if (!is_direct && !may_be_compressed && !IsWorker(mode)) return static_cast<int64_t>(bytes);
    // The checksums of packed records name the version of their block, so a block's header is not needed.
    if (query.extent.transaction != 0 && (query.flags & kRowChecksummed) != 0 && !is_part) {
      const int64_t status = ReadLargeValue(query.extent, is_direct ? query.target : nullptr, mode, scratch, &stored);
      if (status < 0) return status;
    } else {
      uint8_t* const into = is_direct ? query.target : scratch.Room(bytes);
      if (into == nullptr) return kRowNoMemory;
      if (const int64_t status = ReadAt(query.extent.offset + from, bytes, into, mode); status < 0) return status;
      stored = into;
    }
  }
  if (may_be_compressed && stored[0] >= kCompressedMark) {
    if (stored == query.target) {
      uint8_t* const copy = scratch.Room(bytes);
      if (copy == nullptr) return kRowNoMemory;
      stored = static_cast<uint8_t*>(std::memcpy(copy, stored, bytes));
    }
    const ByteSpan dictionary = {reinterpret_cast<const uint8_t*>(dictionary_.data()), dictionary_.size()};
    return Verified(query, DecompressRow({stored, bytes}, dictionary, query.target, query.capacity));
  }
  if (stored != query.target && bytes > 0 && bytes <= query.capacity) std::memcpy(query.target, stored, bytes);
  return Verified(query, static_cast<int64_t>(bytes));
}

void RowFile::Prepare(RowQuery& query, Mode mode, Scratch& scratch) {
  CHECK(pthread_equal(pthread_self(), owner_), "only the owner uses what the file remembers");
  const uint8_t* in_leaf = nullptr;
  uint64_t reached = query.root;
  if (Locate(query, mode, scratch, &in_leaf, reached) == kRowNotCached) query.root = reached;
}

int64_t DecompressRow(ByteSpan stored, ByteSpan dictionary, uint8_t* target, size_t capacity) {
  const size_t header = stored.length > 0 && stored.data[0] == 254 ? 4 : 8;
  if (stored.length < header || stored.data[0] < 254) return kRowBadChecksum;
  uint64_t length = 0;
  for (size_t i = header == 4 ? 1 : 4; i < header; i++) length = length << 8 | stored.data[i];
  if (length > stored.length * kCompressionRatioMax) return kRowBadChecksum;
  if (length > capacity) return static_cast<int64_t>(length);
  if (length > LZ4_MAX_INPUT_SIZE || stored.length > INT32_MAX) return kRowBadChecksum;
  const int decoded = LZ4_decompress_safe_usingDict(
      reinterpret_cast<const char*>(stored.data + header), reinterpret_cast<char*>(target),
      static_cast<int>(stored.length - header), static_cast<int>(length),
      reinterpret_cast<const char*>(dictionary.data), static_cast<int>(dictionary.length));
  return decoded == static_cast<int>(length) ? int64_t{decoded} : kRowBadChecksum;
}

void RowFile::Advise(uint64_t offset, uint64_t bytes) const {
  // A length of 0 would mean the rest of the file.
  if (bytes > 0) posix_fadvise(fd_, static_cast<off_t>(offset), static_cast<off_t>(bytes), POSIX_FADV_WILLNEED);
}

void RowFile::ReadAhead(RowQuery& query, Scratch& scratch) {
  const uint8_t* in_leaf = nullptr;
  uint64_t leaf = 0;
  if (query.extent.offset == 0 && Locate(query, Mode::kWorker, scratch, &in_leaf, leaf) < 0) return;
  if (in_leaf != nullptr) return;
  if ((query.flags & kRowPart) == 0) return Advise(query.extent.offset, query.extent.bytes);
  if (query.from + query.capacity <= query.extent.bytes) Advise(query.extent.offset + query.from, query.capacity);
}

void RowFile::ReadTreeAhead(uint64_t root, unsigned depth, bool has_large_values, const std::atomic<bool>& stop) {
  if (depth == 0 || depth > kDepthMax || (depth == 1 && !has_large_values) || stop.load()) return;
  Scratch scratch;
  TreePage page = {nullptr, page_bytes_};
  if (ReadTreePage(0, root, Mode::kWorker, scratch, &page.bytes) < 0) return;
  for (size_t i = 0; i < page.Count(); i++) {
    const Node node = page.NodeAt(i);
    if (page.IsBranch()) Advise(LmdbPageOf(node.Child()) * page_bytes_, page_bytes_);
    else if (node.flags == kLargeValue) Advise(page.ExtentOf(node, root).offset, node.value_bytes);
  }
  for (size_t i = 0; page.IsBranch() && i < page.Count(); i++) {
    ReadTreeAhead(page.NodeAt(i).Child(), depth - 1, has_large_values, stop);
  }
}

}  // namespace millrace
