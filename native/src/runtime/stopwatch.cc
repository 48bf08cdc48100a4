#include "runtime/stopwatch.h"

#include <chrono>

namespace millrace {
namespace {

constexpr int64_t kMeasuredNs = 200'000;
constexpr int kTries = 8;

}  // namespace

int64_t Stopwatch::SystemNs() {
  return std::chrono::nanoseconds(std::chrono::steady_clock::now().time_since_epoch()).count();
}

Stopwatch::Stopwatch() {
  struct Moment {
    int64_t ticks, ns;
  };
  // Reads both clocks several times and keeps the closest pair, since the thread may be preempted between them.
  const auto now = [] {
    Moment best = {};
    int64_t least = INT64_MAX;
    for (int i = 0; i < kTries; i++) {
      const Moment moment = {Ticks(), SystemNs()};
      const int64_t apart = Ticks() - moment.ticks;
      if (apart < least) best = moment, least = apart;
    }
    return best;
  };
  const Moment first = now();
  while (SystemNs() - first.ns < kMeasuredNs) continue;
  const Moment last = now();
  us_per_tick_ = static_cast<float>(last.ns - first.ns) / 1000 / static_cast<float>(last.ticks - first.ticks);
}

}  // namespace millrace
