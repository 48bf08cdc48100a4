// Asks which pages of a file are in the kernel's cache, without reading any.
#pragma once

#include <sys/mman.h>
#include <unistd.h>

#include <cstddef>
#include <span>

namespace millrace {

// Sets the lowest bit of each flag whose page is cached, from page `first` on. False if the kernel refuses to tell.
inline bool ReadResidency(int fd, size_t first, std::span<unsigned char> flags) {
  const auto page_bytes = static_cast<size_t>(sysconf(_SC_PAGESIZE));
  const size_t bytes = flags.size() * page_bytes;
  void* const mapped = mmap(nullptr, bytes, PROT_NONE, MAP_SHARED, fd, static_cast<off_t>(first * page_bytes));
  if (mapped == MAP_FAILED) return false;
  const bool is_told = mincore(mapped, bytes, flags.data()) == 0;
  munmap(mapped, bytes);
  return is_told;
}

}  // namespace millrace
