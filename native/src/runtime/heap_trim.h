// Returns the allocator's free memory to the system a little at a time. glibc's malloc_trim does it all at once, at
// about 0.2 ms per MiB, and blocks all allocation meanwhile; a server may free half a gigabyte in a moment.
//
// A pass allocates the free blocks, large ones first, and holds them so that it meets none twice. It releases their
// pages with madvise, and frees them at the end. A request that finds no free block meanwhile gets a mapping of its
// own, once SetHeapThresholds has been called. If it extended the heap, the next pass would hold that part too, and the
// address space would grow with every pass.
//
// It reaches free blocks of 32 KiB or more in the calling thread's arena. A pass belongs to one thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

namespace millrace {

// Fixes how much free memory a heap keeps at its end, and the size from which a block is a mapping of its own. False
// if the allocator has no such settings.
bool SetHeapThresholds(int free_bytes_max, int mapped_bytes);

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

}  // namespace millrace
