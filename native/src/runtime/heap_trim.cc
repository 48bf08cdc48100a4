// Returns the allocator's free memory to the system a little at a time. glibc's malloc_trim does it all at once, at
// about 0.2 ms per MiB, and blocks all allocation meanwhile; a server may free half a gigabyte in a moment.
//
// A pass allocates the free blocks, large ones first, and holds them so that it meets none twice. It releases their
// pages with madvise, and frees them at the end. A request that finds no free block meanwhile gets a mapping of its
// own, once SetHeapThresholds has been called. If it extended the heap, the next pass would hold that part too, and the
// address space would grow with every pass.
//
// Small requests still extend the heap during a pass. `ulimit -d` counts that address space, and V8 aborts when it is
// used up, so under that limit malloc_trim takes the place of a pass.
//
// A pass reaches free blocks of 32 KiB or more in the calling thread's arena. A pass belongs to one thread.

#include <fcntl.h>
#include <malloc.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <unistd.h>

#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <mutex>
#include <vector>

#include "binding.h"

namespace millrace {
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

// Fixes how much free memory a heap keeps at its end, and the size from which a block is a mapping of its own. False
// if the allocator refuses.
bool SetHeapThresholds(int free_bytes_max, int mapped_bytes) {
  const std::lock_guard<std::mutex> lock(threshold_mutex);
  mapped_bytes_min = mapped_bytes;
  return ApplyThreshold() && mallopt(M_TRIM_THRESHOLD, free_bytes_max) == 1;
}

class HeapPass {
 public:
  ~HeapPass();

  // Works for about `us_max`, beginning a pass if necessary. False when it is over, at the latest after `bytes_max`.
  bool Step(uint64_t bytes_max, uint64_t us_max);

 private:
  bool TakeOne(uint64_t bytes_max);

  std::vector<void*> blocks_;
  size_t level_ = 0;
  bool active_ = false;
  uint64_t released_ = 0;
};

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

thread_local HeapPass pass;

bool HasDataLimit() {
  rlimit limit{};
  return getrlimit(RLIMIT_DATA, &limit) == 0 && limit.rlim_cur != RLIM_INFINITY;
}

bool TrimSome(size_t bytes_max, size_t us_max) {
  static const bool is_limited = HasDataLimit();
  if (is_limited) malloc_trim(0);
  return !is_limited && pass.Step(bytes_max, us_max);
}

int TrimAll() { return malloc_trim(0); }

const Exports kExports = {
    {"trimHeap", Bind<TrimAll>}, {"trimHeapSome", Bind<TrimSome>}, {"trimHeapEnds", Bind<SetHeapThresholds>}};

}  // namespace
}  // namespace millrace
