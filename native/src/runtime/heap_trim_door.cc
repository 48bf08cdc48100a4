#include "runtime/heap_trim_door.h"

#ifdef __linux__
#include <malloc.h>
#endif

#include <cerrno>

#include "door.h"
#include "runtime/heap_trim.h"

namespace millrace {
namespace {

// Of the thread that asks.
thread_local HeapPass pass;

// trimHeap(): 1 when memory went back to the system, 0 when there was none, or no way
napi_value TrimHeap(napi_env env, napi_callback_info) {
#ifdef __GLIBC__
  return Number(env, malloc_trim(0));
#else
  return Number(env, 0);
#endif
}

// trimHeapEnds(freeBytesMax, mappedBytesMin): 1 when the allocator has taken both
napi_value TrimHeapEnds(napi_env env, [[maybe_unused]] napi_callback_info info) {
#ifdef __GLIBC__
  napi_value values[2] = {};
  size_t count = 2;
  int32_t free_bytes = 0;
  int32_t mapped_bytes = 0;
  napi_get_cb_info(env, info, &count, values, nullptr, nullptr);
  if (napi_get_value_int32(env, values[0], &free_bytes) != napi_ok ||
      napi_get_value_int32(env, values[1], &mapped_bytes) != napi_ok) {
    return Number(env, -EINVAL);
  }
  return Number(env, mallopt(M_MMAP_THRESHOLD, mapped_bytes) == 1 && mallopt(M_TRIM_THRESHOLD, free_bytes) == 1);
#else
  return Number(env, 0);
#endif
}

// trimHeapSome(bytesMax, usMax): 1 while there is more to do, 0 when the pass is over
napi_value TrimHeapSome(napi_env env, napi_callback_info info) {
  napi_value values[2] = {};
  size_t count = 2;
  int64_t bytes = 0;
  int64_t us = 0;
  napi_get_cb_info(env, info, &count, values, nullptr, nullptr);
  if (count < 2 || napi_get_value_int64(env, values[0], &bytes) != napi_ok || bytes < 0 ||
      napi_get_value_int64(env, values[1], &us) != napi_ok || us < 0) {
    return Number(env, -EINVAL);
  }
  return Number(env, pass.Some(static_cast<uint64_t>(bytes), static_cast<uint64_t>(us)) ? 1 : 0);
}

// allocatorUsage(): { usedBytes, freeBytes } of malloc in all threads; zeros where it does not tell
napi_value AllocatorUsage(napi_env env, napi_callback_info) {
  size_t used_bytes = 0;
  size_t free_bytes = 0;
#if defined(__GLIBC__) && (__GLIBC__ > 2 || __GLIBC_MINOR__ >= 33)
  const struct mallinfo2 info = mallinfo2();
  used_bytes = info.uordblks + info.hblkhd;
  free_bytes = info.fordblks;
#endif
  napi_value usage = nullptr;
  if (napi_create_object(env, &usage) != napi_ok) return nullptr;
  napi_set_named_property(env, usage, "usedBytes", Number(env, static_cast<int64_t>(used_bytes)));
  napi_set_named_property(env, usage, "freeBytes", Number(env, static_cast<int64_t>(free_bytes)));
  return usage;
}

}  // namespace

bool ExportHeapTrim(napi_env env, napi_value exports) {
  return Export(env, exports, "trimHeap", TrimHeap) && Export(env, exports, "trimHeapSome", TrimHeapSome) &&
         Export(env, exports, "trimHeapEnds", TrimHeapEnds) && Export(env, exports, "allocatorUsage", AllocatorUsage);
}

}  // namespace millrace
