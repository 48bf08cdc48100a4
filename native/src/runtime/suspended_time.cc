// Measures how long the machine has been suspended since it booted.

#include <time.h>

#include "binding.h"

namespace millrace {
namespace {

int64_t SuspendedMs() {
  timespec awake = {}, total = {};
  if (clock_gettime(CLOCK_MONOTONIC, &awake) != 0 || clock_gettime(CLOCK_BOOTTIME, &total) != 0) return 0;
  return (total.tv_sec - awake.tv_sec) * 1000 + (total.tv_nsec - awake.tv_nsec) / 1000000;
}

const Exports kExports = {{"suspendedMs", Bind<SuspendedMs>}};

}  // namespace
}  // namespace millrace
