#include "storage/read_pool.h"

#include <sched.h>
#include <signal.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <unistd.h>
#include <uv.h>

#include <utility>

#include "check.h"

namespace millrace {
namespace {

constexpr size_t kStackBytes = 256 * 1024;
// Short, because a thread that the main thread waits for runs after a slice of each other one. Needs Linux 6.12.
constexpr uint64_t kSliceNs = 400'000;
constexpr int32_t kNiceMax = 19;

// The first version of what sched_setattr takes; the C library of Debian 12 does not declare it.
struct SchedulingAttributes {
  uint32_t bytes = sizeof(SchedulingAttributes);
  uint32_t policy = SCHED_BATCH;
  uint64_t flags = 0;
  int32_t nice = 0;
  uint32_t priority = 0;
  uint64_t slice_ns = kSliceNs;
  uint64_t deadline_ns = 0;
  uint64_t period_ns = 0;
};

// Gives the calling thread short time slices, and keeps it from preempting another when it wakes up.
void UseBatchScheduling(ReadPool::Priority priority) {
  // A policy that the operator has chosen stays.
  if (sched_getscheduler(0) != SCHED_OTHER) return;
  SchedulingAttributes attributes = {.nice = getpriority(PRIO_PROCESS, 0)};
  if (priority == ReadPool::Priority::kBackground) attributes.nice = kNiceMax;
  syscall(SYS_sched_setattr, 0, &attributes, 0);
}

}  // namespace

void ReadPool::Queue::Push(ReadJob* job) {
  job->next = nullptr;
  (first == nullptr ? first : last->next) = job;
  last = job;
  length++;
}

ReadJob* ReadPool::Queue::Pop() {
  CHECK((first == nullptr) == (length == 0), "a queue counts its jobs");
  if (first == nullptr) return nullptr;
  length--;
  return std::exchange(first, first->next);
}

ReadPool::ReadPool(RowFile& file, Priority priority, size_t threads_max, std::function<void()> on_done)
    : file_(file),
      priority_(priority),
      threads_max_(threads_max),
      on_done_(std::move(on_done)),
      spare_cores_(uv_available_parallelism() - (priority == Priority::kNormal ? 1 : 0)) {}

ReadPool::~ReadPool() {
  {
    const std::lock_guard lock(mutex_);
    stopping_.store(true);
  }
  has_work_.notify_all();
  for (const pthread_t thread : threads_) pthread_join(thread, nullptr);
  for (Queue* queue : {&waiting_, &done_}) {
    while (ReadJob* job = queue->Pop()) delete job;
  }
}

void ReadPool::Submit(ReadJob* job) {
  CHECK(pthread_equal(pthread_self(), owner_), "only the owner submits jobs");
  job->submitted_ns = uv_hrtime();
  std::unique_lock lock(mutex_);
  if (waiting_.length >= idle_ && threads_.size() < threads_max_ && !StartThread() && threads_.empty()) {
    // No thread can be started. Blocking here is slow, but correct.
    lock.unlock();
    Scratch scratch;
    WindowReader windows(file_, scratch, [] {});
    Run(job, scratch, windows);
    lock.lock();
    done_.Push(job);
    return on_done_();
  }
  waiting_.Push(job);
}

void ReadPool::Wake() {
  std::unique_lock lock(mutex_);
  const bool wakes = NeedsWakeUp();
  lock.unlock();
  if (wakes) has_work_.notify_one();
}

ReadJob* ReadPool::TakeDone() {
  CHECK(pthread_equal(pthread_self(), owner_), "only the owner takes jobs back");
  const std::lock_guard lock(mutex_);
  return std::exchange(done_, {}).first;
}

bool ReadPool::NeedsWakeUp() {
  if (is_waking_ || idle_ == 0 || waiting_.length == 0) return false;
  return is_waking_ = true;
}

bool ReadPool::StartThread() {
  pthread_attr_t attributes;
  pthread_attr_init(&attributes);
  pthread_attr_setstacksize(&attributes, kStackBytes);
  // A new thread inherits the mask, and the process's signals are for other threads.
  sigset_t all;
  sigset_t before;
  sigfillset(&all);
  pthread_sigmask(SIG_SETMASK, &all, &before);
  pthread_t thread;
  const auto main = [](void* pool) -> void* {
    static_cast<ReadPool*>(pool)->Work();
    return nullptr;
  };
  const bool is_started = pthread_create(&thread, &attributes, main, this) == 0;
  pthread_sigmask(SIG_SETMASK, &before, nullptr);
  pthread_attr_destroy(&attributes);
  if (is_started) threads_.push_back(thread);
  return is_started;
}

void ReadPool::Work() {
  pthread_setname_np(pthread_self(), "millrace-read");
  // Otherwise each completed read would preempt the owner, which has to process it.
  UseBatchScheduling(priority_);
  Scratch scratch;
  WindowReader windows(file_, scratch, [this] { Wake(); });
  std::unique_lock lock(mutex_);
  while (!stopping_.load()) {
    ReadJob* const job = waiting_.Pop();
    if (job == nullptr) {
      idle_++;
      has_work_.wait(lock);
      idle_--;
      is_waking_ = false;
      continue;
    }
    lock.unlock();
    Run(job, scratch, windows);
    lock.lock();
    done_.Push(job);
    if (done_.length > 1) continue;
    lock.unlock();
    on_done_();
    lock.lock();
  }
}

void ReadPool::Run(ReadJob* job, Scratch& scratch, WindowReader& windows) {
  RowQuery& query = job->query;
  const auto read = [&](RowFile::Mode mode) {
    return job->kind == ReadJob::kRead ? file_.Read(query, mode, scratch) : file_.ReadAhead(query, mode, scratch);
  };
  if (job->kind == ReadJob::kReadWindow) {
    if (++windows_running_ < spare_cores_) Wake();
    job->result = windows.Read(job->window, RowFile::Mode::kWait);
    windows_running_--;
  } else if (job->kind == ReadJob::kReadTreeAhead) {
    Wake();
    file_.ReadTreeAhead(query.root, static_cast<unsigned>(query.from), query.flags != 0, stopping_);
  } else {
    query.flags |= kRowWarms;
    job->result = read(RowFile::Mode::kCachedOnly);
    if (job->result == kRowNotCached) {
      Wake();
      job->result = read(RowFile::Mode::kWait);
    }
  }
  scratch.Shrink();
  job->took_ns = uv_hrtime() - job->submitted_ns;
}

}  // namespace millrace
