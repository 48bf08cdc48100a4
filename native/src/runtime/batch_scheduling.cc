#include "runtime/batch_scheduling.h"

#include <sched.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <cerrno>
#include <cstdint>

namespace millrace {
namespace {

// Short, because a thread that the main thread waits for runs after a slice of each other one. Needs Linux 6.12.
constexpr uint64_t kSliceNs = 400'000;

// The first version of what sched_setattr takes; the C library of Debian 12 does not declare it.
struct SchedulingAttributes {
  uint32_t bytes = sizeof(SchedulingAttributes);
  uint32_t policy = 0;
  uint64_t flags = 0;
  int32_t nice = 0;
  uint32_t priority = 0;
  uint64_t slice_ns = 0;
  uint64_t deadline_ns = 0;
  uint64_t period_ns = 0;
};

}  // namespace

int UseBatchScheduling(int thread_id) {
  // A policy that the operator has chosen stays.
  if (sched_getscheduler(thread_id) != SCHED_OTHER) return 0;
  SchedulingAttributes attributes;
  attributes.policy = SCHED_BATCH;
  attributes.nice = getpriority(PRIO_PROCESS, static_cast<id_t>(thread_id));
  attributes.slice_ns = kSliceNs;
  return syscall(SYS_sched_setattr, thread_id, &attributes, 0) == 0 ? 0 : -errno;
}

}  // namespace millrace
