#include "thread_cores.h"

#include <sched.h>
#include <unistd.h>

#include <cerrno>

namespace millrace {

int LeaveOneCore([[maybe_unused]] int thread_id) {
#ifdef __linux__
  cpu_set_t cores;
  if (sched_getaffinity(thread_id, sizeof(cores), &cores) != 0) return -errno;
  if (CPU_COUNT(&cores) < 2) return 0;
  int passed = getpid() % CPU_COUNT(&cores);
  size_t core = 0;
  while (!CPU_ISSET(core, &cores) || passed-- > 0) core++;
  CPU_CLR(core, &cores);
  return sched_setaffinity(thread_id, sizeof(cores), &cores) == 0 ? 0 : -errno;
#else
  return -ENOTSUP;
#endif
}

int WaitForTurn(int thread_id) {
  const sched_param none = {};
  // A policy that the operator has chosen stays.
  if (sched_getscheduler(thread_id) != SCHED_OTHER) return 0;
  return sched_setscheduler(thread_id, SCHED_BATCH, &none) == 0 ? 0 : -errno;
}

}  // namespace millrace
