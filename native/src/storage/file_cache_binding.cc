// Bindings that keep bulk reads and writes out of the kernel's cache. They throw a TypeError for invalid arguments.

#include <fcntl.h>

#include <memory>
#include <string>

#include "binding.h"
#include "storage/cache_sweeper.h"

namespace millrace {
namespace {

napi_value Refuse(napi_env env) {
  napi_throw_type_error(env, nullptr, "invalid argument");
  return nullptr;
}

// The handle has no finalizer: the collector may come after the file is unmapped, when a sweep is no longer safe.
napi_value StartSweeper(napi_env env, std::string path, size_t keep_bytes, size_t reach_bytes) {
  auto sweeper = std::make_unique<CacheSweeper>(path, keep_bytes, reach_bytes);
  napi_value handle = nullptr;
  if (napi_create_object(env, &handle) != napi_ok) return nullptr;
  if (napi_wrap(env, handle, sweeper.get(), nullptr, nullptr, nullptr) != napi_ok) return nullptr;
  sweeper.release();
  return handle;
}

void StopSweeper(napi_env env, napi_value handle) {
  void* sweeper = nullptr;
  if (napi_remove_wrap(env, handle, &sweeper) == napi_ok) delete static_cast<CacheSweeper*>(sweeper);
}

struct DropJob {
  int fd = -1;
  napi_deferred deferred = nullptr;
  napi_async_work work = nullptr;

  static void Run(napi_env, void* data) { posix_fadvise(static_cast<DropJob*>(data)->fd, 0, 0, POSIX_FADV_DONTNEED); }

  static void Finish(napi_env env, napi_status, void* data) {
    const std::unique_ptr<DropJob> job(static_cast<DropJob*>(data));
    napi_value nothing = nullptr;
    napi_get_undefined(env, &nothing);
    napi_resolve_deferred(env, job->deferred, nothing);
    napi_delete_async_work(env, job->work);
  }
};

napi_value DropFromCache(napi_env env, size_t fd) {
  auto job = std::make_unique<DropJob>();
  job->fd = static_cast<int>(fd);
  napi_value name = nullptr;
  napi_value promise = nullptr;
  if (napi_create_string_latin1(env, "dropFromCache", NAPI_AUTO_LENGTH, &name) != napi_ok ||
      napi_create_promise(env, &job->deferred, &promise) != napi_ok ||
      napi_create_async_work(env, nullptr, name, DropJob::Run, DropJob::Finish, job.get(), &job->work) != napi_ok ||
      napi_queue_async_work(env, job->work) != napi_ok) {
    return nullptr;
  }
  job.release();
  return promise;
}

const Exports kExports = {{"startSweeper", Bind<StartSweeper, Refuse>}, {"stopSweeper", Bind<StopSweeper>},
                          {"dropFromCache", Bind<DropFromCache, Refuse>}};

}  // namespace
}  // namespace millrace
