// Times what takes a microsecond. The system's clock waits for all instructions before it and converts what it reads;
// the processor's own counter does neither.
#pragma once

#include <cstdint>

#ifdef __x86_64__
#include <x86intrin.h>
#endif

namespace millrace {

class Stopwatch {
 public:
  // Measures the counter's rate, which takes a fifth of a millisecond.
  Stopwatch();
  void Start() { start_ = Ticks(); }
  // Since Start().
  float ElapsedUs() const {
    // The counter of another core may be a little behind.
    const int64_t ticks = Ticks() - start_;
    return ticks < 0 ? 0 : static_cast<float>(ticks) * us_per_tick_;
  }

 private:
  static int64_t SystemNs();
#ifdef __x86_64__
  static int64_t Ticks() { return static_cast<int64_t>(__rdtsc()); }
#else
  static int64_t Ticks() { return SystemNs(); }
#endif

  int64_t start_ = 0;
  float us_per_tick_ = 0;
};

}  // namespace millrace
