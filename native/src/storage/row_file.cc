#include "storage/row_file.h"

#include <fcntl.h>
#include <linux/magic.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <sys/vfs.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <optional>
#include <utility>

#include "storage/crc32c.h"
#include "storage/file_residency.h"
#include "storage/lmdb_page.h"

// The C library of Debian 12 does not declare it. The number is the same on x86-64 and arm64.
#ifndef SYS_cachestat
#define SYS_cachestat 451
#endif

namespace millrace {
namespace {

static_assert(sizeof(size_t) == 8 && __BYTE_ORDER__ == __ORDER_LITTLE_ENDIAN__, "LMDB's layout depends on both");

// Copying a smaller value costs less than a second system call for its header.
constexpr size_t kCopiedBytesMax = 128 * 1024;
constexpr unsigned kDepthMax = 32;
constexpr uint64_t kPagesMax = uint64_t{1} << 40;
constexpr size_t kChecksumBytes = 4;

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

int64_t Verified(const RowQuery& query, int64_t result) {
  const auto bytes = static_cast<size_t>(result);
  if (result < 0 || bytes > query.capacity || (query.flags & kRowChecksummed) == 0) return result;
  if (bytes < kChecksumBytes) return kRowBadChecksum;
  const size_t end = bytes - kChecksumBytes;
  const uint32_t place = LmdbU32(query.target + end) ^ Crc32c(0, query.target, end);
  // The checksum of a row from before format 12 covers only its value.
  return place == 0 || place == PlaceChecksum(query) ? result : kRowBadChecksum;
}

// How many bytes of the pages that hold this range are in the kernel's cache. Empty if the kernel refuses to tell.
std::optional<uint64_t> CachedBytes(DirectReads way, int fd, uint64_t offset, uint64_t bytes) {
  const auto page_bytes = static_cast<uint64_t>(sysconf(_SC_PAGESIZE));
  if (way == DirectReads::kByCachestat) {
    const uint64_t range[] = {offset, bytes};
    // The first count is that of cached pages.
    uint64_t counts[5];
    if (syscall(SYS_cachestat, fd, range, counts, 0) != 0) return std::nullopt;
    return counts[0] * page_bytes;
  }
  unsigned char room[Scratch::kKeptBytes / RowFile::kDirectAlignment + 1];
  const uint64_t first = offset / page_bytes, pages = (offset + bytes - 1) / page_bytes - first + 1;
  if (pages > sizeof(room) || !ReadResidency(fd, first, {room, pages})) return std::nullopt;
  return std::count_if(room, room + pages, [](unsigned char flag) { return (flag & 1) != 0; }) * page_bytes;
}

}  // namespace

uint8_t* Scratch::Room(size_t bytes) {
  if (data_ != nullptr && bytes <= bytes_) return data_;
  Release();
  bytes = std::max(bytes, kKeptBytes);
  void* const mapped = mmap(nullptr, bytes, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
  if (mapped == MAP_FAILED) return nullptr;
  bytes_ = bytes;
  return data_ = static_cast<uint8_t*>(mapped);
}

void Scratch::Shrink() {
  if (bytes_ > kKeptBytes) Release();
}

void Scratch::Release() {
  if (data_ != nullptr) munmap(std::exchange(data_, nullptr), std::exchange(bytes_, 0));
}

RowFile::RowFile(int fd, int direct_fd, size_t page_bytes, std::string dictionary)
    : fd_(fd), direct_fd_(direct_fd), page_bytes_(page_bytes), dictionary_(std::move(dictionary)) {
  posix_fadvise(fd, 0, 0, POSIX_FADV_RANDOM);
  struct statfs system = {};
  is_in_memory_ = fstatfs(fd, &system) == 0 && (system.f_type == TMPFS_MAGIC || system.f_type == RAMFS_MAGIC);
  uint8_t byte = 0;
  const iovec range = {&byte, 1};
  takes_nowait_ = preadv2(fd, &range, 1, 0, RWF_NOWAIT) >= 0 || errno == EAGAIN || errno == EINTR;
  direct_reads_ = ProbeDirectReads();
}

// cachestat costs a third of the system calls, but needs Linux 6.5, and many seccomp filters refuse it.
DirectReads RowFile::ProbeDirectReads() const {
  alignas(kDirectAlignment) uint8_t page[kDirectAlignment];
  if (direct_fd_ < 0 || is_in_memory_ || !ReadDirect(0, 1, page)) return DirectReads::kOff;
  for (const DirectReads way : {DirectReads::kByCachestat, DirectReads::kByMincore}) {
    if (CachedBytes(way, fd_, 0, 1)) return way;
  }
  return DirectReads::kOff;
}

RowFile::~RowFile() {
  close(fd_);
  if (direct_fd_ >= 0) close(direct_fd_);
}

bool RowFile::IsUncached(uint64_t offset, uint64_t bytes) const {
  if (direct_reads_ == DirectReads::kOff || offset % kDirectAlignment != 0) return false;
  return CachedBytes(direct_reads_, fd_, offset, bytes).value_or(bytes) < bytes / 2;
}

bool RowFile::ReadDirect(uint64_t offset, size_t bytes, uint8_t* target) const {
  const size_t aligned = (bytes + kDirectAlignment - 1) / kDirectAlignment * kDirectAlignment;
  return pread(direct_fd_, target, aligned, static_cast<off_t>(offset)) >= static_cast<ssize_t>(bytes);
}

int64_t RowFile::ReadAt(uint64_t offset, size_t bytes, uint8_t* target, Mode mode) const {
  if (mode != Mode::kWait && !is_in_memory_) {
    const iovec range = {target, bytes};
    // Any failure counts as a miss, because the blocking read reports real errors.
    const ssize_t got = takes_nowait_ ? preadv2(fd_, &range, 1, static_cast<off_t>(offset), RWF_NOWAIT) : -1;
    if (got == static_cast<ssize_t>(bytes)) return 0;
    // On Linux 5.9 to 6.11, the attempt has not started the device.
    if (mode == Mode::kCachedOrAdvise) Advise(offset, bytes);
    return kRowNotCached;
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
  const bool is_split = target != nullptr && kPageHeaderBytes + extent.bytes > kCopiedBytesMax;
  const uint64_t start = extent.offset - kPageHeaderBytes, bytes = kPageHeaderBytes + (is_split ? 0 : extent.bytes);
  uint8_t* const header = scratch.Room(bytes);
  if (header == nullptr) return kRowNoMemory;
  if (const int64_t status = is_split ? ReadAt(extent.offset, extent.bytes, target, mode) : 0; status < 0) {
    return status;
  }
  if (const int64_t status = ReadAt(start, bytes, header, mode); status < 0) return status;
  *value = is_split ? target : header + kPageHeaderBytes;
  return IsStale(extent, header) ? int64_t{kRowBadChecksum} : 0;
}

bool RowFile::IsStale(const Extent& extent, const uint8_t* header) const {
  return LmdbIsStaleValue(header, extent.offset / page_bytes_, extent.transaction);
}

int64_t RowFile::ReadTreePage(uint64_t reference, Mode mode, Scratch& scratch, const uint8_t** page) const {
  const uint64_t number = LmdbPageOf(reference);
  if (number < kMetaPages || number >= kPagesMax) return kRowBadTree;
  uint8_t* const bytes = scratch.Room(page_bytes_);
  if (bytes == nullptr) return kRowNoMemory;
  if (const int64_t status = ReadAt(number * page_bytes_, page_bytes_, bytes, mode); status < 0) return status;
  *page = bytes;
  return LmdbIsTreePage(bytes, page_bytes_, reference, kPagesMax, false) ? 0 : int64_t{kRowBadTree};
}

const uint8_t* RowFile::CachedPage(uint64_t transaction, uint64_t reference) const {
  const uint64_t number = LmdbPageOf(reference);
  if (number < kMetaPages) return nullptr;
  for (const size_t slot : {number % kBranchSlots, kBranchSlots + number % kLeafSlots}) {
    const PageTag& tag = tags_[slot];
    if (tag.reference == reference && tag.transaction == transaction) return pages_.data() + slot * page_bytes_;
  }
  return nullptr;
}

void RowFile::CachePage(uint64_t transaction, uint64_t reference, const uint8_t* page) {
  uint8_t* const slots = pages_.Room((kBranchSlots + kLeafSlots) * page_bytes_);
  if (slots == nullptr) return;
  const uint64_t number = LmdbPageOf(reference);
  const bool is_branch = TreePage{page, page_bytes_}.IsBranch();
  const size_t slot = is_branch ? number % kBranchSlots : kBranchSlots + number % kLeafSlots;
  std::memcpy(slots + slot * page_bytes_, page, page_bytes_);
  tags_[slot] = {transaction, reference};
}

int64_t RowFile::Locate(RowQuery& query, Mode mode, Scratch& scratch, const uint8_t** value) {
  if (query.extent.offset != 0) return 0;
  const bool is_block = (query.flags & kRowPart) != 0;
  std::unique_lock lock(mutex_);
  if (is_block) query.extent = blocks_.Find(query.transaction, query.root, query.key);
  if (query.extent.offset != 0) return 0;
  uint64_t reference = query.root;
  for (unsigned depth = 0; depth < kDepthMax; depth++) {
    TreePage page = {CachedPage(query.transaction, reference), page_bytes_};
    if (page.bytes == nullptr) {
      lock.unlock();
      if (const int64_t status = ReadTreePage(reference, mode, scratch, &page.bytes); status < 0) return status;
      lock.lock();
      CachePage(query.transaction, reference, page.bytes);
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
  const uint8_t* stored = nullptr;
  if (const int64_t status = Locate(query, mode, scratch, &stored); status < 0) return status;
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
    if (!is_direct && !may_be_compressed && (query.flags & kRowWarms) == 0) return static_cast<int64_t>(bytes);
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
  if (stored != query.target) return Decode(query, {stored, bytes}, scratch);
  if (!may_be_compressed || stored[0] < kCompressedMark) return Verified(query, static_cast<int64_t>(bytes));
  uint8_t* const copy = scratch.Room(bytes);
  if (copy == nullptr) return kRowNoMemory;
  return Decode(query, {static_cast<uint8_t*>(std::memcpy(copy, stored, bytes)), bytes}, scratch);
}

int64_t RowFile::Decode(const RowQuery& query, ByteSpan stored, Scratch& scratch) const {
  if ((query.flags & kRowCompressed) != 0 && stored.size() > 0 && stored[0] >= kCompressedMark) {
    return Verified(query, DecompressRow(stored, dictionary_, {query.target, query.capacity}, scratch.zstd));
  }
  if (stored.size() > 0 && stored.size() <= query.capacity) std::memcpy(query.target, stored.data(), stored.size());
  return Verified(query, static_cast<int64_t>(stored.size()));
}

void RowFile::Advise(uint64_t offset, uint64_t bytes) const {
  // A length of 0 would mean the rest of the file.
  if (bytes > 0) posix_fadvise(fd_, static_cast<off_t>(offset), static_cast<off_t>(bytes), POSIX_FADV_WILLNEED);
}

int64_t RowFile::ReadAhead(RowQuery& query, Mode mode, Scratch& scratch) {
  const uint8_t* in_leaf = nullptr;
  const int64_t status = Locate(query, mode, scratch, &in_leaf);
  if (status < 0 || in_leaf != nullptr) return status;
  if ((query.flags & kRowPart) == 0) Advise(query.extent.offset, query.extent.bytes);
  else if (query.from + query.capacity <= query.extent.bytes) Advise(query.extent.offset + query.from, query.capacity);
  return 0;
}

void RowFile::ReadTreeAhead(uint64_t root, unsigned depth, bool has_large_values, const std::atomic<bool>& stop) {
  if (depth == 0 || depth > kDepthMax || (depth == 1 && !has_large_values) || stop.load()) return;
  Scratch scratch;
  TreePage page = {nullptr, page_bytes_};
  if (ReadTreePage(root, Mode::kWait, scratch, &page.bytes) < 0) return;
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
