#include "runtime/heap_trim.h"

#ifdef __GLIBC__
#include <fcntl.h>
#include <sys/mman.h>
#include <unistd.h>
#endif

#include <chrono>
#include <cstdio>
#include <cstdlib>

namespace millrace {

#ifdef __GLIBC__
namespace {

// Less what the allocator writes before a piece: a chunk is a power of two then.
constexpr size_t kOverhead = 16;
constexpr size_t kSizes[] = {(1 << 20) - kOverhead, (128 << 10) - kOverhead, (32 << 10) - kOverhead};
constexpr size_t kLevels = sizeof(kSizes) / sizeof(kSizes[0]);
constexpr size_t kPagesMax = 256;

// The pages that lie in the piece as a whole, given back. The first one of them stays where it holds the piece's own
// beginning, and so does the last one: the allocator writes both.
uint64_t GiveBack(void* piece, size_t size) {
  static const size_t page = static_cast<size_t>(sysconf(_SC_PAGESIZE));
  const auto begin = reinterpret_cast<uintptr_t>(piece);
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

// Pages that the process may write to, resident or not; -1 where the system does not tell. They become more however
// the allocator asks for memory. The program break does not do for that: it stands still once a mapping is in its way.
long DataPages() {
  static const int fd = open("/proc/self/statm", O_RDONLY | O_CLOEXEC);
  char text[160] = {};
  long pages = -1;
  if (pread(fd, text, sizeof(text) - 1, 0) > 0) sscanf(text, "%*s %*s %*s %*s %*s %ld", &pages);
  return pages;
}

}  // namespace

HeapPass::~HeapPass() {
  for (void* piece : pieces_) free(piece);
}

bool HeapPass::Some(uint64_t bytes_max, uint64_t us_max) {
  using std::chrono::steady_clock;
  const auto until = steady_clock::now() + std::chrono::microseconds(us_max);
  if (!active_) {
    active_ = true;
    level_ = 0;
    given_ = 0;
  }
  do {
    if (level_ < kLevels) {
      if (!TakeOne(bytes_max)) level_++;
    } else if (!pieces_.empty()) {
      free(pieces_.back());
      pieces_.pop_back();
    } else {
      active_ = false;
      pieces_.shrink_to_fit();
      return false;
    }
  } while (steady_clock::now() < until);
  return true;
}

// False when there is no other of this size.
bool HeapPass::TakeOne(uint64_t bytes_max) {
  const size_t size = kSizes[level_];
  const long pages = DataPages();
  if (given_ >= bytes_max || pages < 0) return false;
  void* piece = malloc(size);
  // If it was another thread that asked the system just now, the next size takes what is left of this one.
  if (piece == nullptr || DataPages() > pages) {
    free(piece);
    return false;
  }
  pieces_.push_back(piece);
  given_ += GiveBack(piece, size);
  return true;
}

#else

// Another allocator gives back what it likes.
HeapPass::~HeapPass() = default;
bool HeapPass::Some(uint64_t, uint64_t) { return false; }
bool HeapPass::TakeOne(uint64_t) { return false; }

#endif

}  // namespace millrace
