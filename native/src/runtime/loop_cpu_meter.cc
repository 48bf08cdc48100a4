// Measures the CPU time of an event loop's iterations. Unlike their wall time, it includes neither other processes nor
// waits for a device.
//
// It samples at most once a millisecond, before the loop sleeps. Short iterations between two samples count as one.

#include <time.h>

#include <algorithm>

#include "binding.h"
#include "runtime/loop_cleanup.h"

namespace millrace {
namespace {

// Reading a thread's CPU time is a system call, which can take longer than an iteration.
constexpr uint64_t kSampleNs = 1'000'000;
constexpr uint64_t kNsMax = 1'000'000'000;
constexpr uint64_t kSteps = 128;

// Nanoseconds of processor time that the calling thread has used.
uint64_t Used() {
  timespec used = {};
  clock_gettime(CLOCK_THREAD_CPUTIME_ID, &used);
  return static_cast<uint64_t>(used.tv_sec) * 1'000'000'000 + static_cast<uint64_t>(used.tv_nsec);
}

// The index of the bucket for a duration.
size_t CounterOf(uint64_t ns) {
  const uint64_t value = std::clamp<uint64_t>(ns, 1, kNsMax);
  if (value < 2 * kSteps) return static_cast<size_t>(value);
  const int shift = 63 - __builtin_clzll(value) - 7;
  return static_cast<size_t>(static_cast<uint64_t>(shift + 1) * kSteps + ((value >> shift) - kSteps));
}

// Deleted once libuv has closed its handle.
struct Meter {
  // A histogram of nanoseconds, in the layout of src/metrics/latency-histogram.ts.
  std::span<uint32_t> counts;
  uv_prepare_t prepare = {};
  uint64_t sampled_ns = uv_hrtime();
  uint64_t used = Used();
};

void Sample(uv_prepare_t* prepare) {
  Meter& meter = *static_cast<Meter*>(prepare->data);
  const uint64_t now = uv_hrtime();
  if (now - meter.sampled_ns < kSampleNs) return;
  meter.sampled_ns = now;
  const uint64_t used = Used();
  const size_t counter = CounterOf(used - meter.used);
  if (counter < meter.counts.size()) meter.counts[counter]++;
  meter.used = used;
}

// A meter, and the array that it counts in.
struct MeterHandle {
  Meter* meter;
  napi_ref counts;
  LoopCleanup cleanup = {};

  bool IsOpen() const { return meter != nullptr; }
};

void Stop(napi_env env, MeterHandle* handle) {
  handle->cleanup.Cancel();
  uv_close(reinterpret_cast<uv_handle_t*>(&std::exchange(handle->meter, nullptr)->prepare),
           [](uv_handle_t* prepare) { delete static_cast<Meter*>(prepare->data); });
  napi_delete_reference(env, handle->counts);
}

// A handle, or -errno.
napi_value Start(napi_env env, uv_loop_t* loop, SharedBytes counts) {
  auto* meter = new Meter{{reinterpret_cast<uint32_t*>(counts.data()), counts.size() / sizeof(uint32_t)}};
  // Neither call can fail.
  uv_prepare_init(loop, &meter->prepare);
  uv_prepare_start(&meter->prepare, Sample);
  meter->prepare.data = meter;
  uv_unref(reinterpret_cast<uv_handle_t*>(&meter->prepare));
  auto* handle = new MeterHandle{meter, Keep(env, counts.value)};
  handle->cleanup.Register(env, loop, [env, handle] { Stop(env, handle); });
  return NewHandle(env, handle);
}

const Exports kExports = {{"loopCpuMeterStart", Bind<Start>}, {"loopCpuMeterStop", Bind<Stop>}};

}  // namespace
}  // namespace millrace
