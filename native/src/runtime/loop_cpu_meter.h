// Measures the CPU time of an event loop's iterations. Unlike their wall time, it includes neither other processes nor
// waits for a device.
//
// It samples at most once a millisecond, before the loop sleeps. Short iterations between two samples count as one.
#pragma once

#include <uv.h>

#include <cstddef>
#include <cstdint>

namespace millrace {

class LoopCpuMeter {
 public:
  // `counts` is a histogram of nanoseconds, in the layout of src/metrics/latency-histogram.ts.
  LoopCpuMeter(uint32_t* counts, size_t counters) : counts_(counts), counters_(counters) {}

  // 0, or -errno. Call it on the loop's thread.
  int Start(uv_loop_t* loop);
  // Deletes itself once libuv has closed its handle.
  void Stop();

  // The index of the bucket for a duration.
  static size_t CounterOf(uint64_t ns);

 private:
  static void OnPrepare(uv_prepare_t* prepare);
  void Sample();

  uint32_t* counts_;
  size_t counters_;
  uv_prepare_t prepare_ = {};
  uint64_t sampled_ns_ = 0;
  uint64_t used_ = 0;
};

}  // namespace millrace
