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

}  // namespace millrace
