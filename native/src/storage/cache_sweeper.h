// Drops from the kernel's cache the pages that this process brings in through its mapping of a file, and leaves those
// that were there before or that other processes read. It has its own thread, because LMDB's reads cannot be hooked.
#pragma once

#include <pthread.h>

#include <condition_variable>
#include <cstddef>
#include <cstdint>
#include <mutex>
#include <string>
#include <vector>

namespace millrace {

// Start it before the file is mapped, and destroy it before the file is unmapped. The mapping must be read-only. Where
// the kernel does not tell which pages are cached or mapped, nothing is dropped.
class CacheSweeper {
 public:
  // `path` is canonical. About `keep_bytes` may gather between two drops. The kernel's read-ahead is taken to end at
  // most `reach_bytes` from a fault.
  CacheSweeper(std::string path, size_t keep_bytes, size_t reach_bytes);
  // Drops what is left.
  ~CacheSweeper();
  CacheSweeper(const CacheSweeper&) = delete;
  CacheSweeper& operator=(const CacheSweeper&) = delete;

 private:
  struct Mapping {
    char* start = nullptr;
    size_t pages = 0;
  };

  void Run();
  void Sweep(bool is_last);
  std::vector<bool> CachedPages() const;
  Mapping FindMapping() const;
  void Claim(const Mapping& mapping, const std::vector<bool>& cached);
  void Drop(const Mapping& mapping);
  size_t BytesRead() const;

  const std::string path_;
  const size_t page_bytes_;
  const size_t keep_bytes_;
  const size_t reach_pages_;
  const int file_;
  const int page_table_;
  // By page: it was cached at the last sweep; it is no longer new; it is cached because of this process. A page is new
  // for two sweeps, because the first can come between the end of its read and the end of the fault.
  std::vector<bool> was_cached_;
  std::vector<bool> old_;
  std::vector<bool> own_;
  size_t own_bytes_ = 0;
  size_t read_at_sweep_;
  size_t read_at_sweep_before_;

  std::mutex mutex_;
  std::condition_variable wake_;
  bool is_stopping_ = false;
  pthread_t thread_{};
  bool has_thread_ = false;
};

}  // namespace millrace
