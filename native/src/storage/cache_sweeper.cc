#include "storage/cache_sweeper.h"

#include <fcntl.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <cstdio>
#include <fstream>
#include <utility>

#include "storage/file_residency.h"

namespace millrace {
namespace {

using Clock = std::chrono::steady_clock;

constexpr auto kPoll = std::chrono::milliseconds(10);
// What another process reads is safe once two sweeps have seen it, so there are sweeps even when little is read here.
constexpr Clock::duration kRestMin = std::chrono::seconds(1);
constexpr int kRestPerSweepTime = 100;
constexpr size_t kResidencyWindowPages = 1 << 16;
constexpr size_t kPageTableWindowPages = 512;
// Of an entry of /proc/self/pagemap.
constexpr uint64_t kPresent = uint64_t{1} << 63;
constexpr size_t kSectorBytes = 512;

}  // namespace

CacheSweeper::CacheSweeper(std::string path, size_t keep_bytes, size_t reach_bytes)
    : path_(std::move(path)),
      page_bytes_(static_cast<size_t>(sysconf(_SC_PAGESIZE))),
      keep_bytes_(keep_bytes),
      reach_pages_(reach_bytes / page_bytes_),
      file_(open(path_.c_str(), O_RDONLY | O_CLOEXEC | O_NONBLOCK)),
      page_table_(open("/proc/self/pagemap", O_RDONLY | O_CLOEXEC)),
      was_cached_(CachedPages()),
      old_(was_cached_),
      read_at_sweep_(BytesRead()),
      read_at_sweep_before_(read_at_sweep_) {
  const auto run = [](void* self) -> void* {
    static_cast<CacheSweeper*>(self)->Run();
    return nullptr;
  };
  // If the system gives no thread, there is only the last sweep.
  has_thread_ = pthread_create(&thread_, nullptr, run, this) == 0;
}

CacheSweeper::~CacheSweeper() {
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    is_stopping_ = true;
  }
  wake_.notify_one();
  if (has_thread_) pthread_join(thread_, nullptr);
  Sweep(true);
  if (file_ >= 0) close(file_);
  if (page_table_ >= 0) close(page_table_);
}

void CacheSweeper::Run() {
  auto due = Clock::now() + kRestMin;
  std::unique_lock<std::mutex> lock(mutex_);
  while (!wake_.wait_for(lock, kPoll, [this] { return is_stopping_; })) {
    const auto began = Clock::now();
    if (began < due && own_bytes_ + (BytesRead() - read_at_sweep_) < keep_bytes_) continue;
    Sweep(false);
    due = Clock::now() + std::max(kRestMin, (Clock::now() - began) * kRestPerSweepTime);
  }
}

void CacheSweeper::Sweep(bool is_last) {
  const size_t read_before = std::exchange(read_at_sweep_before_, std::exchange(read_at_sweep_, BytesRead()));
  std::vector<bool> cached = CachedPages();
  const Mapping mapping = FindMapping();
  for (auto* pages : {&was_cached_, &old_, &own_}) pages->resize(cached.size());
  if (BytesRead() != read_before) Claim(mapping, cached);
  own_bytes_ = 0;
  for (size_t page = 0; page < cached.size(); page++) {
    old_[page] = cached[page] && was_cached_[page];
    if (!own_[page]) continue;
    if (cached[page]) own_bytes_ += page_bytes_;
    else own_[page] = false;
  }
  was_cached_ = std::move(cached);
  // Dropping a little early keeps sweeps from following each other closely just below the limit.
  if (is_last || own_bytes_ >= keep_bytes_ - keep_bytes_ / 4) Drop(mapping);
}

// A page that cannot be asked about counts as cached, so it is never new.
std::vector<bool> CacheSweeper::CachedPages() const {
  struct stat status;
  if (fstat(file_, &status) != 0) return {};
  std::vector<bool> cached((static_cast<size_t>(status.st_size) + page_bytes_ - 1) / page_bytes_, true);
  std::vector<unsigned char> flags(kResidencyWindowPages);
  for (size_t first = 0; first < cached.size(); first += kResidencyWindowPages) {
    const size_t count = std::min(kResidencyWindowPages, cached.size() - first);
    if (!ReadResidency(file_, first, {flags.data(), count})) continue;
    for (size_t i = 0; i < count; i++) cached[first + i] = (flags[i] & 1) != 0;
  }
  return cached;
}

// LMDB maps the file again when it outgrows the mapping, and keeps the smaller ones until it is closed.
CacheSweeper::Mapping CacheSweeper::FindMapping() const {
  Mapping largest;
  std::ifstream maps("/proc/self/maps");
  for (std::string line; std::getline(maps, line);) {
    unsigned long from = 0;
    unsigned long to = 0;
    unsigned long offset = 0;
    int name_at = 0;
    if (std::sscanf(line.c_str(), "%lx-%lx r--s %lx %*s %*s %n", &from, &to, &offset, &name_at) < 3) continue;
    if (offset != 0 || path_ != line.c_str() + name_at || (to - from) / page_bytes_ <= largest.pages) continue;
    largest = {reinterpret_cast<char*>(from), (to - from) / page_bytes_};
  }
  return largest;
}

// A new page is this process's if it is in its page table. So are the new pages that read-ahead brought with it, which
// leaves no uncached page between them.
void CacheSweeper::Claim(const Mapping& mapping, const std::vector<bool>& cached) {
  const size_t pages = std::min(mapping.pages, cached.size());
  const size_t first_entry = reinterpret_cast<uintptr_t>(mapping.start) / page_bytes_;
  uint64_t entries[kPageTableWindowPages];
  size_t window = SIZE_MAX;
  size_t claimed_end = 0;
  for (size_t page = 0; page < pages; page++) {
    if (!cached[page] || old_[page]) continue;
    if (page / kPageTableWindowPages != window) {
      window = page / kPageTableWindowPages;
      const auto at = static_cast<off_t>((first_entry + window * kPageTableWindowPages) * sizeof(uint64_t));
      if (pread(page_table_, entries, sizeof entries, at) != static_cast<ssize_t>(sizeof entries)) return;
    }
    if ((entries[page % kPageTableWindowPages] & kPresent) == 0) continue;
    size_t from = std::max(page, claimed_end);
    while (from > claimed_end && page - from < reach_pages_ && cached[from - 1]) from--;
    for (; from < cached.size() && from <= page + reach_pages_ && cached[from]; from++) {
      if (!old_[from]) own_[from] = true;
    }
    claimed_end = from;
  }
}

void CacheSweeper::Drop(const Mapping& mapping) {
  for (size_t from = 0, to = 0; from < own_.size(); from = to + 1) {
    // A page that is in use again and so stays is new to the next sweep.
    for (to = from; to < own_.size() && own_[to]; to++) was_cached_[to] = old_[to] = own_[to] = false;
    if (to == from) continue;
    // The kernel drops no page that is mapped.
    if (from < mapping.pages) {
      madvise(mapping.start + from * page_bytes_, (std::min(to, mapping.pages) - from) * page_bytes_, MADV_DONTNEED);
    }
    posix_fadvise(file_, static_cast<off_t>(from * page_bytes_), static_cast<off_t>((to - from) * page_bytes_),
                  POSIX_FADV_DONTNEED);
  }
  own_bytes_ = 0;
}

// Of the whole process. A file system without a block device counts only the faults.
size_t CacheSweeper::BytesRead() const {
  struct rusage usage = {};
  getrusage(RUSAGE_SELF, &usage);
  return std::max(static_cast<size_t>(usage.ru_inblock) * kSectorBytes,
                  static_cast<size_t>(usage.ru_majflt) * page_bytes_);
}

}  // namespace millrace
