// Bindings that measure a thread's event loop and the time in suspend.

#include <time.h>

#include "binding.h"
#include "runtime/loop_cleanup.h"
#include "runtime/loop_cpu_meter.h"

namespace millrace {
namespace {

// A meter, and the Buffer that it counts in.
struct MeterHandle {
  napi_ref counts = nullptr;
  LoopCpuMeter* meter = nullptr;
  LoopCleanup cleanup;

  bool IsOpen() const { return meter != nullptr; }

  void Stop(napi_env env) {
    cleanup.Cancel();
    std::exchange(meter, nullptr)->Stop();
    napi_delete_reference(env, counts);
  }
};

// loopCpuMeterStart(counts): a handle, or -errno
napi_value StartMeter(napi_env env, napi_callback_info info) {
  Arguments<1> args(env, info);
  const Bytes counts = args.Buffer(0);
  uv_loop_t* loop = nullptr;
  if (!args.ok() || napi_get_uv_event_loop(env, &loop) != napi_ok) return Number(env, -EINVAL);
  auto* handle = new MeterHandle;
  napi_create_reference(env, args.Value(0), 1, &handle->counts);
  handle->meter = new LoopCpuMeter(reinterpret_cast<uint32_t*>(counts.data), counts.length / sizeof(uint32_t));
  const napi_value result = NewHandle(env, handle);
  if (const int status = handle->meter->Start(loop); status != 0) return Number(env, status);
  handle->cleanup.Register(env, loop, [handle, env] { handle->Stop(env); });
  return result;
}

// loopCpuMeterStop(handle)
napi_value StopMeter(napi_env env, napi_callback_info info) {
  Arguments<1> args(env, info);
  if (auto* handle = args.Handle<MeterHandle>()) handle->Stop(env);
  return nullptr;
}

// suspendedMs(): how long the machine has been suspended since it booted
napi_value Suspended(napi_env env, napi_callback_info) {
  timespec awake = {}, total = {};
  if (clock_gettime(CLOCK_MONOTONIC, &awake) != 0 || clock_gettime(CLOCK_BOOTTIME, &total) != 0) return Number(env, 0);
  return Number(env, (total.tv_sec - awake.tv_sec) * 1000 + (total.tv_nsec - awake.tv_nsec) / 1000000);
}

}  // namespace

bool ExportThreads(napi_env env, napi_value exports) {
  return Export(env, exports,
                {{"loopCpuMeterStart", StartMeter}, {"loopCpuMeterStop", StopMeter}, {"suspendedMs", Suspended}});
}

}  // namespace millrace
