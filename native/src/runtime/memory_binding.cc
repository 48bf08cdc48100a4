// Bindings that ask the system for memory and give it back.

#include <malloc.h>
#include <sys/mman.h>
#include <unistd.h>

#include "binding.h"

namespace millrace {
namespace {

// Whether the system gives that much memory now.
napi_value CanMap(napi_env env, size_t length) {
  bool is_given = true;
  if (length > 0) {
    void* mapped = mmap(nullptr, length, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    is_given = mapped != MAP_FAILED && munmap(mapped, length) == 0;
  }
  napi_value result = nullptr;
  napi_get_boolean(env, is_given, &result);
  return result;
}

void DiscardMemory(Bytes bytes) {
  const auto page = static_cast<uintptr_t>(sysconf(_SC_PAGESIZE)), start = reinterpret_cast<uintptr_t>(bytes.data());
  const uintptr_t from = (start + page - 1) / page * page, to = (start + bytes.size()) / page * page;
  if (from < to) madvise(reinterpret_cast<void*>(from), to - from, MADV_DONTNEED);
}

// { usedBytes, freeBytes } of malloc in all threads; zeros where it does not tell.
napi_value AllocatorUsage(napi_env env) {
  size_t used_bytes = 0;
  size_t free_bytes = 0;
#if __GLIBC_PREREQ(2, 33)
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

const Exports kExports = {
    {"allocatorUsage", Bind<AllocatorUsage>}, {"canMap", Bind<CanMap>}, {"discardMemory", Bind<DiscardMemory>}};

}  // namespace
}  // namespace millrace
