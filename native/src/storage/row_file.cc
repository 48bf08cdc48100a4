#include "storage/row_file.h"

#include <fcntl.h>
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
#include "storage/lz4_decode.h"

namespace millrace {
namespace {

static_assert(sizeof(size_t) == 8 && __BYTE_ORDER__ == __ORDER_LITTLE_ENDIAN__, "LMDB's layout depends on both");

constexpr size_t kScratchBytes = 128 * 1024;
constexpr unsigned kDepthMax = 32;
constexpr uint64_t kMetaPages = 2;
constexpr uint64_t kPagesMax = uint64_t{1} << 40;
constexpr size_t kChecksumBytes = 4;

// A page: number (8), transaction (8), padding (2), flags (2), bytes of node offsets (2), free space (2), the offsets.
constexpr size_t kPageFlagsAt = 18;
constexpr size_t kOffsetBytesAt = 20;
constexpr size_t kPageHeaderBytes = 24;
constexpr unsigned kBranchPage = 1;
constexpr unsigned kLeafPage = 2;
// A node: value length (4) and flags (2), which in a branch are the child's number; key length (2), key, value.
constexpr size_t kNodeHeaderBytes = 8;
// A node with this flag has, in place of its value: first page (8), transaction (8), number of pages (8).
constexpr unsigned kLargeValue = 1;
constexpr size_t kLargeValueBytes = 24;
// A value that begins with this byte or a higher one is compressed: 254 and a length of 3 bytes, or 255 and one of 7.
constexpr uint8_t kCompressedMark = 250;
constexpr uint64_t kCompressionRatioMax = 255;

template <typename T>
T Load(const uint8_t* at) {
  T value;
  std::memcpy(&value, at, sizeof(T));
  return value;
}

struct Node {
  std::string_view key;
  uint32_t value_bytes;
  uint16_t flags;
  // Where the value begins in its page.
  size_t value_at;

  uint64_t Child() const { return value_bytes | uint64_t{flags} << 32; }
};

struct TreePage {
  const uint8_t* bytes;
  size_t length;

  unsigned Kind() const { return Load<uint16_t>(bytes + kPageFlagsAt) & 0xff; }
  size_t Count() const { return Load<uint16_t>(bytes + kOffsetBytesAt) / 2; }

  bool IsValid(uint64_t number) const {
    return Load<uint64_t>(bytes) == number && (Kind() == kBranchPage || Kind() == kLeafPage) && Count() > 0 &&
           kPageHeaderBytes + 2 * Count() <= length;
  }

  bool NodeAt(size_t index, Node* node) const {
    const size_t at = kPageHeaderBytes + Load<uint16_t>(bytes + kPageHeaderBytes + 2 * index);
    if (at + kNodeHeaderBytes > length) return false;
    const size_t key_bytes = Load<uint16_t>(bytes + at + 6);
    *node = {{reinterpret_cast<const char*>(bytes + at + kNodeHeaderBytes), key_bytes},
             Load<uint32_t>(bytes + at),
             Load<uint16_t>(bytes + at + 4),
             at + kNodeHeaderBytes + key_bytes};
    return node->value_at <= length;
  }

  // The last node whose key is not above `key`, or else the first.
  bool Search(std::string_view key, Node* node) const {
    size_t low = 0;
    for (size_t high = Count(); high - low > 1;) {
      const size_t middle = (low + high) / 2;
      if (!NodeAt(middle, node)) return false;
      (node->key <= key ? low : high) = middle;
    }
    return NodeAt(low, node);
  }

  // Locates the value of one of this leaf's nodes, given the leaf's page number. False if the node is corrupt.
  bool ExtentOf(const Node& node, uint64_t number, Extent* extent) const {
    if (node.flags == 0) {
      *extent = {number * length + node.value_at, node.value_bytes};
      return node.value_at + node.value_bytes <= length;
    }
    if (node.flags != kLargeValue || node.value_at + kLargeValueBytes > length) return false;
    const auto first = Load<uint64_t>(bytes + node.value_at);
    const auto pages = Load<uint64_t>(bytes + node.value_at + 16);
    *extent = {first * length + kPageHeaderBytes, node.value_bytes};
    return first >= kMetaPages && first < kPagesMax && pages < kPagesMax &&
           kPageHeaderBytes + node.value_bytes <= pages * length;
  }
};

int64_t Verified(const RowQuery& query, int64_t result) {
  const auto bytes = static_cast<size_t>(result);
  if (result < 0 || bytes > query.capacity || (query.flags & kRowChecksummed) == 0) return result;
  if (bytes < kChecksumBytes) return kRowBadChecksum;
  const size_t end = bytes - kChecksumBytes;
  return Load<uint32_t>(query.target + end) == Crc32c(0, query.target, end) ? result : kRowBadChecksum;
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
}

RowFile::~RowFile() { close(fd_); }

int64_t RowFile::ReadAt(uint64_t offset, size_t bytes, uint8_t* target, Mode mode) const {
  if (mode == Mode::kCachedOnly && !is_in_memory_) {
    const iovec range = {target, bytes};
    // Any failure counts as a miss: the blocking read reports real errors, and some file systems refuse the flag.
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

int64_t RowFile::ReadTreePage(uint64_t transaction, uint64_t number, Mode mode, Scratch& scratch,
                              const uint8_t** page) {
  if (number < kMetaPages || number >= kPagesMax) return kRowBadTree;
  uint8_t* const slots = mode == Mode::kWorker ? nullptr : branches_.Room(kBranchSlots * page_bytes_);
  const size_t slot = number % kBranchSlots;
  if (slots != nullptr && tags_[slot].page == number && tags_[slot].transaction == transaction) {
    *page = slots + slot * page_bytes_;
    return 0;
  }
  uint8_t* const bytes = scratch.Room(page_bytes_);
  if (bytes == nullptr) return kRowNoMemory;
  if (const int64_t status = ReadAt(number * page_bytes_, page_bytes_, bytes, mode); status < 0) return status;
  const TreePage read = {bytes, page_bytes_};
  if (!read.IsValid(number)) return kRowBadTree;
  if (slots != nullptr && read.Kind() == kBranchPage) {
    std::memcpy(slots + slot * page_bytes_, bytes, page_bytes_);
    tags_[slot] = {transaction, number};
  }
  *page = bytes;
  return 0;
}

int64_t RowFile::Locate(RowQuery& query, Mode mode, Scratch& scratch, const uint8_t** value) {
  uint64_t number = query.root;
  for (unsigned depth = 0; depth < kDepthMax; depth++) {
    TreePage page = {nullptr, page_bytes_};
    if (const int64_t status = ReadTreePage(query.transaction, number, mode, scratch, &page.bytes); status < 0) {
      return status;
    }
    Node node;
    if (!page.Search(query.key, &node)) return kRowBadTree;
    if (page.Kind() == kBranchPage) {
      number = node.Child();
      continue;
    }
    if (node.key != query.key) return kRowMissing;
    Extent extent;
    if (!page.ExtentOf(node, number, &extent)) return kRowBadTree;
    query.extent = extent;
    if (node.flags == 0) *value = page.bytes + node.value_at;
    return 0;
  }
  return kRowBadTree;
}

int64_t RowFile::Read(RowQuery& query, Mode mode, Scratch& scratch) {
  CHECK(mode == Mode::kWorker || pthread_equal(pthread_self(), owner_), "only the owner uses the branch cache");
  const uint8_t* stored = nullptr;
  if (query.extent.offset == 0) {
    if (const int64_t status = Locate(query, mode, scratch, &stored); status < 0) return status;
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
    if (!is_direct && !may_be_compressed && mode != Mode::kWorker) return static_cast<int64_t>(bytes);
    uint8_t* const into = is_direct ? query.target : scratch.Room(bytes);
    if (into == nullptr) return kRowNoMemory;
    if (const int64_t status = ReadAt(query.extent.offset + from, bytes, into, mode); status < 0) return status;
    stored = into;
  }
  if (may_be_compressed && stored[0] >= kCompressedMark) {
    if (stored == query.target) {
      uint8_t* const copy = scratch.Room(bytes);
      if (copy == nullptr) return kRowNoMemory;
      stored = static_cast<uint8_t*>(std::memcpy(copy, stored, bytes));
    }
    return Verified(query, Decompress(stored, query));
  }
  if (stored != query.target && bytes > 0 && bytes <= query.capacity) std::memcpy(query.target, stored, bytes);
  return Verified(query, static_cast<int64_t>(bytes));
}

int64_t RowFile::Decompress(const uint8_t* stored, const RowQuery& query) const {
  const size_t header = stored[0] == 254 ? 4 : 8;
  if (stored[0] < 254 || query.extent.bytes < header) return kRowBadChecksum;
  uint64_t length = 0;
  for (size_t i = header == 4 ? 1 : 4; i < header; i++) length = length << 8 | stored[i];
  if (length > query.extent.bytes * kCompressionRatioMax) return kRowBadChecksum;
  if (length > query.capacity) return static_cast<int64_t>(length);
  const ByteSpan dictionary = {reinterpret_cast<const uint8_t*>(dictionary_.data()), dictionary_.size()};
  const bool is_decoded = Lz4Decode({stored + header, query.extent.bytes - header}, dictionary, query.target, length);
  return is_decoded ? static_cast<int64_t>(length) : kRowBadChecksum;
}

void RowFile::Advise(uint64_t offset, uint64_t bytes) const {
  // A length of 0 would mean the rest of the file.
  if (bytes > 0) posix_fadvise(fd_, static_cast<off_t>(offset), static_cast<off_t>(bytes), POSIX_FADV_WILLNEED);
}

void RowFile::ReadAhead(RowQuery& query, Scratch& scratch) {
  const uint8_t* in_leaf = nullptr;
  if (Locate(query, Mode::kWorker, scratch, &in_leaf) < 0 || in_leaf != nullptr) return;
  Advise(query.extent.offset, query.extent.bytes);
}

void RowFile::ReadTreeAhead(uint64_t root, unsigned depth, bool has_large_values, const std::atomic<bool>& stop) {
  if (depth == 0 || depth > kDepthMax || (depth == 1 && !has_large_values) || stop.load()) return;
  Scratch scratch;
  TreePage page = {nullptr, page_bytes_};
  if (ReadTreePage(0, root, Mode::kWorker, scratch, &page.bytes) < 0) return;
  Node node;
  Extent extent;
  for (size_t i = 0; i < page.Count() && page.NodeAt(i, &node); i++) {
    if (page.Kind() == kBranchPage) Advise(node.Child() * page_bytes_, page_bytes_);
    else if (node.flags != 0 && page.ExtentOf(node, root, &extent)) Advise(extent.offset, extent.bytes);
  }
  for (size_t i = 0; page.Kind() == kBranchPage && i < page.Count() && page.NodeAt(i, &node); i++) {
    ReadTreeAhead(node.Child(), depth - 1, has_large_values, stop);
  }
}

}  // namespace millrace
