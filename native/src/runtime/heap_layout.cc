#include "runtime/heap_layout.h"

#ifdef __linux__
#include <sys/mman.h>
#include <sys/resource.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <cinttypes>
#include <cstdio>
#include <fstream>
#include <string>
#include <thread>
#include <vector>

#include "background_thread.h"
#endif

namespace millrace {

#ifdef __linux__
namespace {

using std::chrono::steady_clock;

// Below it the program lies, and its break grows.
constexpr uintptr_t kScatteredFrom = uintptr_t{1} << 40;
constexpr uintptr_t kScatteredTo = uintptr_t{1} << 46;

constexpr size_t kPageBytes = 4096;
constexpr size_t kHugeBytes = 2 << 20;
constexpr size_t kPagesOfHuge = kHugeBytes / kPageBytes;
// MADV_COLLAPSE, which older headers lack.
constexpr int kCollapse = 25;
constexpr auto kLookPause = std::chrono::milliseconds(500);
// While a huge page is filled, whoever touches it waits: so the thread rests so many times as long as it has worked,
constexpr int kRestFactor = 4;
// in rests that are worth a sleep.
constexpr auto kWorkMax = std::chrono::microseconds(200);

struct Mapping {
  uintptr_t from;
  uintptr_t to;
  // Private, writable and of no file.
  bool is_own;
};

// Ascending; none where the system does not tell.
std::vector<Mapping> Mappings() {
  std::vector<Mapping> mappings;
  std::ifstream maps("/proc/self/maps");
  for (std::string line; std::getline(maps, line);) {
    uintptr_t from = 0;
    uintptr_t to = 0;
    uint64_t inode = 0;
    char rights[5] = {};
    if (sscanf(line.c_str(), "%" SCNxPTR "-%" SCNxPTR " %4s %*s %*s %" SCNu64, &from, &to, rights, &inode) != 4) break;
    mappings.push_back({from, to, inode == 0 && std::string(rights) == "rw-p"});
  }
  return mappings;
}

// Fails when another thread has mapped something there meanwhile; then that gap stays open.
bool Reserve(uintptr_t from, uintptr_t to) {
  void* wanted = reinterpret_cast<void*>(from);
  const int flags = MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE | MAP_FIXED_NOREPLACE;
  void* got = mmap(wanted, to - from, PROT_NONE, flags, -1, 0);
  if (got == wanted) return madvise(got, to - from, MADV_DONTDUMP) == 0;
  // A kernel before 4.17 takes the address for a wish.
  if (got != MAP_FAILED) munmap(got, to - from);
  return false;
}

bool IsResident(void* start) {
  unsigned char pages[kPagesOfHuge];
  if (mincore(start, kHugeBytes, pages) != 0) return false;
  return std::all_of(pages, pages + kPagesOfHuge, [](unsigned char page) { return (page & 1) != 0; });
}

// Mappings may change meanwhile: the advice changes no content, whatever it meets.
void GatherOnce() {
  auto rested = steady_clock::now();
  for (const auto& [from, to, is_own] : Mappings()) {
    if (!is_own) continue;
    for (uintptr_t at = (from + kHugeBytes - 1) / kHugeBytes * kHugeBytes; at + kHugeBytes <= to; at += kHugeBytes) {
      void* start = reinterpret_cast<void*>(at);
      if (IsResident(start)) madvise(start, kHugeBytes, kCollapse);
      const auto worked = steady_clock::now() - rested;
      if (worked < kWorkMax) continue;
      std::this_thread::sleep_for(worked * kRestFactor);
      rested = steady_clock::now();
    }
  }
}

long PageFaults() {
  rusage usage = {};
  getrusage(RUSAGE_SELF, &usage);
  return usage.ru_minflt;
}

void* Gather(void*) {
  for (long seen = 0;;) {
    std::this_thread::sleep_for(kLookPause);
    const long faults = PageFaults();
    if (faults - seen < static_cast<long>(kPagesOfHuge)) continue;
    seen = faults;
    GatherOnce();
  }
}

// The advice would not heed the operator's "never".
bool AreHugePagesAllowed() {
  std::string modes;
  std::getline(std::ifstream("/sys/kernel/mm/transparent_hugepage/enabled"), modes);
  return !modes.empty() && modes.find("[never]") == std::string::npos;
}

}  // namespace

bool CloseScatteredRange() {
  rlimit limit = {};
  if (getrlimit(RLIMIT_AS, &limit) != 0 || limit.rlim_cur != RLIM_INFINITY) return false;
  bool closed = false;
  uintptr_t free_from = kScatteredFrom;
  for (const Mapping& mapping : Mappings()) {
    const uintptr_t free_to = std::min(mapping.from, kScatteredTo);
    if (free_from < free_to) closed |= Reserve(free_from, free_to);
    free_from = std::max(free_from, mapping.to);
  }
  return closed;
}

bool StartGatheringHugePages() {
  const bool is_known = sysconf(_SC_PAGESIZE) == kPageBytes && madvise(nullptr, 0, kCollapse) == 0;
  return is_known && AreHugePagesAllowed() && StartBackgroundThread(Gather, nullptr);
}

#else

bool CloseScatteredRange() { return false; }
bool StartGatheringHugePages() { return false; }

#endif

}  // namespace millrace
