#include "storage/file_cache_binding.h"

#include <fcntl.h>

#include <memory>
#include <string>

#include "door.h"
#include "storage/cache_sweeper.h"

namespace millrace {
namespace {

struct Arguments {
  napi_env env;
  napi_value values[3] = {};

  Arguments(napi_env env_, napi_callback_info info) : env(env_) {
    size_t count = 3;
    napi_get_cb_info(env, info, &count, values, nullptr, nullptr);
  }
  bool Size(size_t index, size_t* out) const {
    int64_t value = -1;
    napi_get_value_int64(env, values[index], &value);
    *out = static_cast<size_t>(value);
    return value >= 0;
  }
  bool Bytes(size_t index, void** data, size_t* length) const {
    return napi_get_buffer_info(env, values[index], data, length) == napi_ok;
  }
};

napi_value Refuse(napi_env env) {
  napi_throw_type_error(env, nullptr, "invalid argument");
  return nullptr;
}

// The handle has no finalizer: the collector may come after the file is unmapped, when a sweep is no longer safe.
napi_value StartSweeper(napi_env env, napi_callback_info info) {
  const Arguments args(env, info);
  void* path = nullptr;
  size_t length = 0;
  size_t keep_bytes = 0;
  size_t reach_bytes = 0;
  if (!args.Bytes(0, &path, &length) || !args.Size(1, &keep_bytes) || !args.Size(2, &reach_bytes)) return Refuse(env);
  auto sweeper = std::make_unique<CacheSweeper>(std::string(static_cast<char*>(path), length), keep_bytes, reach_bytes);
  napi_value handle = nullptr;
  if (napi_create_object(env, &handle) != napi_ok) return nullptr;
  if (napi_wrap(env, handle, sweeper.get(), nullptr, nullptr, nullptr) != napi_ok) return nullptr;
  sweeper.release();
  return handle;
}

napi_value StopSweeper(napi_env env, napi_callback_info info) {
  void* sweeper = nullptr;
  if (napi_remove_wrap(env, Arguments(env, info).values[0], &sweeper) == napi_ok) {
    delete static_cast<CacheSweeper*>(sweeper);
  }
  return nullptr;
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

napi_value DropFromCache(napi_env env, napi_callback_info info) {
  size_t fd = 0;
  if (!Arguments(env, info).Size(0, &fd)) return Refuse(env);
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

napi_value BytesToAlignment(napi_env env, napi_callback_info info) {
  const Arguments args(env, info);
  void* data = nullptr;
  size_t length = 0;
  size_t alignment = 0;
  if (!args.Bytes(0, &data, &length) || !args.Size(1, &alignment) || alignment == 0) return Refuse(env);
  return Number(env, static_cast<int64_t>((alignment - reinterpret_cast<uintptr_t>(data) % alignment) % alignment));
}

}  // namespace

bool ExportFileCache(napi_env env, napi_value exports) {
  return Export(env, exports, "startSweeper", StartSweeper) && Export(env, exports, "stopSweeper", StopSweeper) &&
         Export(env, exports, "dropFromCache", DropFromCache) &&
         Export(env, exports, "bytesToAlignment", BytesToAlignment);
}

}  // namespace millrace
