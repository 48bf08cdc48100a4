// Bindings that ask the system for memory and give it back.

#include <malloc.h>
#include <sys/mman.h>
#include <unistd.h>

#include "binding.h"
#include "runtime/heap_trim.h"

namespace millrace {
namespace {

thread_local HeapPass pass;

// trimHeap(): 1 if memory was released, else 0
napi_value TrimHeap(napi_env env, napi_callback_info) {
#ifdef __GLIBC__
  return Number(env, malloc_trim(0));
#else
  return Number(env, 0);
#endif
}

// trimHeapEnds(freeBytesMax, mappedBytesMin): 1 if the allocator accepted both thresholds
napi_value TrimHeapEnds(napi_env env, napi_callback_info info) {
  Arguments<2> args(env, info);
  const int free_bytes = args.Int(0);
  const int mapped_bytes = args.Int(1);
  return Number(env, args.ok() ? int{SetHeapThresholds(free_bytes, mapped_bytes)} : -EINVAL);
}

// trimHeapSome(bytesMax, usMax): 1 while there is more to do, 0 when the pass is over
napi_value TrimHeapSome(napi_env env, napi_callback_info info) {
  Arguments<2> args(env, info);
  const size_t bytes_max = args.Size(0);
  const size_t us_max = args.Size(1);
  return Number(env, args.ok() ? int{pass.Step(bytes_max, us_max)} : -EINVAL);
}

// canMap(bytes): whether the system gives that much memory now
napi_value CanMap(napi_env env, napi_callback_info info) {
  Arguments<1> args(env, info);
  const size_t length = args.Size(0);
  bool is_given = true;
  if (length > 0) {
    void* mapped = mmap(nullptr, length, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    is_given = mapped != MAP_FAILED && munmap(mapped, length) == 0;
  }
  napi_value result = nullptr;
  napi_get_boolean(env, is_given, &result);
  return result;
}

// discardMemory(bytes)
napi_value DiscardMemory(napi_env env, napi_callback_info info) {
  const Bytes bytes = Arguments<1>(env, info).Buffer(0);
  const auto page = static_cast<uintptr_t>(sysconf(_SC_PAGESIZE)), start = reinterpret_cast<uintptr_t>(bytes.data);
  const uintptr_t from = (start + page - 1) / page * page, to = (start + bytes.length) / page * page;
  if (from < to) madvise(reinterpret_cast<void*>(from), to - from, MADV_DONTNEED);
  return nullptr;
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

bool ExportMemory(napi_env env, napi_value exports) {
  return Export(env, exports,
                {{"trimHeap", TrimHeap}, {"trimHeapSome", TrimHeapSome}, {"trimHeapEnds", TrimHeapEnds},
                 {"allocatorUsage", AllocatorUsage}, {"canMap", CanMap}, {"discardMemory", DiscardMemory}});
}

}  // namespace millrace
