// Threads for blocking reads. They are separate from Node's pool, so that reads never hold up a sync.
//
// Invariant: jobs are allocated and freed on the owner's thread, and every submitted job comes back once through
// TakeDone(), unless the pool is destroyed first.
#pragma once

#include <pthread.h>

#include <atomic>
#include <condition_variable>
#include <functional>
#include <mutex>
#include <string>
#include <vector>

#include "storage/window_reader.h"

namespace millrace {

struct ReadJob {
  // src/native/row-file.ts repeats these numbers.
  enum Kind : uint32_t { kRead = 0, kReadAhead = 1, kReadTreeAhead = 2, kReadWindow = 3 };

  uint32_t id;
  Kind kind;
  // Holds the bytes of the query's key.
  std::string key;
  // For kReadTreeAhead, `from` is the tree's depth and `flags` says whether it has large values.
  RowQuery query;
  WindowQuery window = {};
  uint64_t submitted_ns = 0;
  uint64_t took_ns = 0;
  int64_t result = 0;
  ReadJob* next = nullptr;
};

class ReadPool {
 public:
  // The threads of a background pool give way to all others.
  enum class Priority { kNormal, kBackground };

  // `on_done` is called on any thread when jobs are there to be taken.
  ReadPool(RowFile& file, Priority priority, size_t threads_max, std::function<void()> on_done);
  // Waits for the jobs that have begun, and discards the others.
  ~ReadPool();

  // Queues the job, which may not start until the next Wake().
  void Submit(ReadJob* job);
  void Wake();
  // A list through `next`, in the order of completion. The caller frees the jobs.
  ReadJob* TakeDone();

 private:
  struct Queue {
    ReadJob* first = nullptr;
    ReadJob* last = nullptr;
    size_t length = 0;

    void Push(ReadJob* job);
    ReadJob* Pop();
  };

  bool StartThread();
  void Work();
  void Run(ReadJob* job, Scratch& scratch, WindowReader& windows);
  // With the lock held. Whether the caller must notify a thread.
  bool NeedsWakeUp();

  const pthread_t owner_ = pthread_self();
  RowFile& file_;
  const Priority priority_;
  const size_t threads_max_;
  const std::function<void()> on_done_;
  // So many windows are decoded at once without taking the owner's core.
  const size_t spare_cores_;
  std::atomic<size_t> windows_running_{0};
  std::vector<pthread_t> threads_;
  std::mutex mutex_;
  std::condition_variable has_work_;
  Queue waiting_;
  Queue done_;
  size_t idle_ = 0;
  // One thread is woken at a time, and wakes the next thread only when about to block. The owner's non-blocking read
  // has usually started the disk I/O already, so one thread can complete many jobs in a row.
  bool is_waking_ = false;
  std::atomic<bool> stopping_{false};
};

}  // namespace millrace
