#include "runtime/core_loan.h"

#include "runtime/known_v8.h"

#if defined(__linux__) && defined(MILLRACE_KNOWN_V8)

#include <fcntl.h>
#include <sched.h>
#include <sys/timerfd.h>
#include <unistd.h>

#include <atomic>
#include <chrono>
#include <cstring>
#include <string>
#include <thread>

#include "background_thread.h"

namespace millrace {
namespace {

// Most collections of a small heap are over by then, and wake nobody.
constexpr long kPatienceNs = 1'000'000;
constexpr auto kLookPause = std::chrono::microseconds(500);

struct Thread {
  int id;
  int stat_fd;
};

struct Loan {
  Thread main;
  std::vector<Thread> helpers;
  int timer_fd;
  // The helpers' own cores while they have more.
  cpu_set_t own;
  std::atomic<bool> is_collecting{false};
};

Thread ThreadOf(int id) {
  return {id, open(("/proc/self/task/" + std::to_string(id) + "/stat").c_str(), O_RDONLY | O_CLOEXEC)};
}

// Whether it has a core or waits for one.
bool IsRunnable(const Thread& thread) {
  char text[64] = {};
  if (pread(thread.stat_fd, text, sizeof(text) - 1, 0) <= 0) return false;
  const char* name_end = strrchr(text, ')');
  return name_end != nullptr && name_end[1] == ' ' && name_end[2] == 'R';
}

bool ReadCores(const Thread& thread, cpu_set_t* cores) {
  return sched_getaffinity(thread.id, sizeof(*cores), cores) == 0;
}

void Confine(const Thread& thread, const cpu_set_t& cores) { sched_setaffinity(thread.id, sizeof(cores), &cores); }

// False when there is none to lend. Read anew each time: an operator may have moved the process.
bool Lend(Loan& loan) {
  cpu_set_t all;
  cpu_set_t lent;
  if (!ReadCores(loan.main, &all) || !ReadCores(loan.helpers[0], &loan.own)) return false;
  CPU_XOR(&lent, &all, &loan.own);
  CPU_AND(&lent, &lent, &all);
  if (CPU_COUNT(&lent) == 0) return false;
  for (const Thread& helper : loan.helpers) {
    // By itself the kernel would not move one that ran a moment ago.
    if (IsRunnable(helper)) Confine(helper, lent);
    Confine(helper, all);
  }
  return true;
}

void TakeBack(const Loan& loan) {
  for (const Thread& helper : loan.helpers) Confine(helper, loan.own);
}

// Not done by the main thread around each collection: whoever moves a thread waits for that, up to 13 ms.
void* Watch(void* data) {
  Loan& loan = *static_cast<Loan*>(data);
  for (uint64_t expired = 0; read(loan.timer_fd, &expired, sizeof(expired)) > 0;) {
    while (loan.is_collecting) {
      if (!IsRunnable(loan.main) && Lend(loan)) {
        while (loan.is_collecting && !IsRunnable(loan.main)) std::this_thread::sleep_for(kLookPause);
        TakeBack(loan);
      }
      std::this_thread::sleep_for(kLookPause);
    }
  }
  return nullptr;
}

template <bool kBegins>
void OnCollection(v8::Isolate*, v8::GCType, v8::GCCallbackFlags, void* data) {
  Loan& loan = *static_cast<Loan*>(data);
  loan.is_collecting = kBegins;
  const itimerspec when = {{0, 0}, {0, kBegins ? kPatienceNs : 0}};
  timerfd_settime(loan.timer_fd, 0, &when, nullptr);
}

}  // namespace

bool LendCoreInCollections(const std::vector<int>& thread_ids) {
  if (!RunsInKnownV8() || thread_ids.empty()) return false;
  static Loan& loan = *new Loan();
  loan.main = ThreadOf(getpid());
  for (const int id : thread_ids) loan.helpers.push_back(ThreadOf(id));
  loan.timer_fd = timerfd_create(CLOCK_MONOTONIC, TFD_CLOEXEC);
  if (loan.main.stat_fd < 0 || loan.timer_fd < 0 || !StartBackgroundThread(Watch, &loan)) return false;
  v8::Isolate* isolate = v8::Isolate::GetCurrent();
  const auto pauses = static_cast<v8::GCType>(v8::kGCTypeScavenge | v8::kGCTypeMarkSweepCompact);
  isolate->AddGCPrologueCallback(OnCollection<true>, &loan, pauses);
  isolate->AddGCEpilogueCallback(OnCollection<false>, &loan, pauses);
  return true;
}

}  // namespace millrace

#else

namespace millrace {

bool LendCoreInCollections(const std::vector<int>&) { return false; }

}  // namespace millrace

#endif
