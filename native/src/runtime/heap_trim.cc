#include "runtime/heap_trim.h"

#ifdef __GLIBC__
#include <fcntl.h>
#include <malloc.h>
#include <sys/mman.h>
#include <unistd.h>
#endif

#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <mutex>

namespace millrace {

#ifdef __GLIBC__
namespace {

// The allocator's header. With it, each size is a power of two.
constexpr size_t kOverhead = 16;
constexpr size_t kSizes[] = {(1 << 20) - kOverhead, (128 << 10) - kOverhead, (32 << 10) - kOverhead};
constexpr size_t kLevels = sizeof(kSizes) / sizeof(kSizes[0]);
constexpr size_t kPagesMax = 256;
// Smaller requests fit into the free blocks that a pass leaves.
constexpr int kPassMappedBytesMin = 32 << 10;

// Releases the pages that lie wholly inside the block; the allocator writes to those at its ends. Returns their bytes.
uint64_t ReleasePages(void* block, size_t size) {
  static const size_t page = static_cast<size_t>(sysconf(_SC_PAGESIZE));
  const auto begin = reinterpret_cast<uintptr_t>(block);
  const uintptr_t from = (begin + page - 1) / page * page;
  const uintptr_t to = (begin + size) / page * page;
  if (to <= from || (to - from) / page > kPagesMax) return 0;
  unsigned char resident[kPagesMax];
  auto* start = reinterpret_cast<void*>(from);
  if (mincore(start, to - from, resident) != 0) return 0;
  uint64_t count = 0;
  for (size_t i = 0; i < (to - from) / page; i++) count += resident[i] & 1;
  if (count == 0 || madvise(start, to - from, MADV_DONTNEED) != 0) return 0;
  return count * page;
}

// The process's writable pages, resident or not; -1 if unknown. Unlike the program break, this grows however the
// allocator obtains memory.
long DataPages() {
  static const int fd = open("/proc/self/statm", O_RDONLY | O_CLOEXEC);
  char text[160] = {};
  long pages = -1;
  if (pread(fd, text, sizeof(text) - 1, 0) > 0) sscanf(text, "%*s %*s %*s %*s %*s %ld", &pages);
  return pages;
}

// glibc has one mmap threshold for all threads.
std::mutex threshold_mutex;
int mapped_bytes_min = 0;
int running_passes = 0;

// Call with the mutex held. A process that has not chosen a threshold keeps glibc's adaptive one.
bool ApplyThreshold() {
  if (mapped_bytes_min == 0) return false;
  return mallopt(M_MMAP_THRESHOLD, running_passes > 0 ? kPassMappedBytesMin : mapped_bytes_min) == 1;
}

void CountPass(int change) {
  const std::lock_guard<std::mutex> lock(threshold_mutex);
  running_passes += change;
  ApplyThreshold();
}

}  // namespace

bool SetHeapThresholds(int free_bytes_max, int mapped_bytes) {
  const std::lock_guard<std::mutex> lock(threshold_mutex);
  mapped_bytes_min = mapped_bytes;
  return ApplyThreshold() && mallopt(M_TRIM_THRESHOLD, free_bytes_max) == 1;
}

HeapPass::~HeapPass() {
  for (void* block : blocks_) free(block);
  if (active_) CountPass(-1);
}

bool HeapPass::Step(uint64_t bytes_max, uint64_t us_max) {
  using std::chrono::steady_clock;
  const auto until = steady_clock::now() + std::chrono::microseconds(us_max);
  if (!active_) {
    active_ = true;
    CountPass(1);
    level_ = 0;
    released_ = 0;
  }
  do {
    if (level_ < kLevels) {
      if (!TakeOne(bytes_max)) level_++;
    } else if (!blocks_.empty()) {
      free(blocks_.back());
      blocks_.pop_back();
    } else {
      active_ = false;
      CountPass(-1);
      blocks_.shrink_to_fit();
      return false;
    }
  } while (steady_clock::now() < until);
  return true;
}

// False when no free block of this size is left.
bool HeapPass::TakeOne(uint64_t bytes_max) {
  const size_t size = kSizes[level_];
  const long pages = DataPages();
  if (released_ >= bytes_max || pages < 0) return false;
  void* block = malloc(size);
  // The process grew, so the block was not a free one. If another thread grew it, the next size picks up the rest.
  if (block == nullptr || DataPages() > pages) {
    free(block);
    return false;
  }
  blocks_.push_back(block);
  released_ += ReleasePages(block, size);
  return true;
}

#else

// Other allocators are left alone.
bool SetHeapThresholds(int, int) { return false; }
HeapPass::~HeapPass() = default;
bool HeapPass::Step(uint64_t, uint64_t) { return false; }
bool HeapPass::TakeOne(uint64_t) { return false; }

#endif

}  // namespace millrace
