#include "storage/row_file_binding.h"

#include <fcntl.h>

#include <cerrno>
#include <memory>
#include <utility>

#include "door.h"
#include "runtime/loop_cleanup.h"
#include "storage/read_pool.h"

namespace millrace {
namespace {

constexpr size_t kArgumentsMax = 7;
constexpr size_t kCompletionsMax = 256;

// Memory shared with TypeScript, since each argument would cost a call of N-API. See src/native/row-file.ts.
struct ControlBlock {
  double transaction, root, flags, from;
  struct {
    double id, result, took_us;
  } completions[kCompletionsMax];
};

// `pool` is null once it is closed.
struct Binding {
  napi_env env;
  ControlBlock* control;
  napi_ref control_ref = nullptr;
  napi_ref callback = nullptr;
  std::unique_ptr<RowFile> file = nullptr;
  std::unique_ptr<ReadPool> pool = nullptr;
  Scratch scratch = {};
  uv_async_t* signal = nullptr;
  size_t in_flight = 0;
  // The last read that found its value's place and would have had to wait for the value.
  RowQuery missed = {};
  std::string missed_key = {};
  LoopCleanup cleanup = {};

  void Close() {
    cleanup.Cancel();
    pool.reset();
    file.reset();
    uv_close(reinterpret_cast<uv_handle_t*>(signal),
             [](uv_handle_t* handle) { delete reinterpret_cast<uv_async_t*>(handle); });
    for (napi_ref reference : {control_ref, callback}) napi_delete_reference(env, reference);
  }
};

struct Arguments {
  napi_env env;
  napi_value values[kArgumentsMax] = {};
  size_t count = kArgumentsMax;

  Arguments(napi_env env_, napi_callback_info info) : env(env_) {
    if (napi_get_cb_info(env, info, &count, values, nullptr, nullptr) != napi_ok) count = 0;
  }
  Binding* Opened() const {
    void* data = nullptr;
    if (count < 1 || napi_get_value_external(env, values[0], &data) != napi_ok) return nullptr;
    auto* binding = static_cast<Binding*>(data);
    return binding->pool == nullptr ? nullptr : binding;
  }
  bool Bytes(size_t index, uint8_t** bytes, size_t* length) const {
    void** const data = reinterpret_cast<void**>(bytes);
    return index < count && napi_get_buffer_info(env, values[index], data, length) == napi_ok;
  }
  bool Text(size_t index, std::string_view* text) const {
    uint8_t* bytes = nullptr;
    size_t length = 0;
    if (!Bytes(index, &bytes, &length)) return false;
    *text = {reinterpret_cast<const char*>(bytes), length};
    return true;
  }
  bool Integer(size_t index, uint32_t* out) const {
    return index < count && napi_get_value_uint32(env, values[index], out) == napi_ok;
  }
  // From the control block, and the key and the target that follow the handle.
  bool Query(const ControlBlock& control, RowQuery* query) const {
    query->transaction = static_cast<uint64_t>(control.transaction);
    query->root = static_cast<uint64_t>(control.root);
    query->flags = static_cast<uint32_t>(control.flags);
    query->from = static_cast<uint64_t>(control.from);
    return Text(1, &query->key) && Bytes(2, &query->target, &query->capacity);
  }
};

void CallBack(Binding* binding, size_t completions) {
  napi_env env = binding->env;
  napi_handle_scope scope = nullptr;
  if (napi_open_handle_scope(env, &scope) != napi_ok) return;
  napi_value callback = nullptr;
  napi_value receiver = nullptr;
  napi_get_reference_value(env, binding->callback, &callback);
  napi_get_global(env, &receiver);
  napi_value argument = Number(env, static_cast<int64_t>(completions));
  if (napi_make_callback(env, nullptr, receiver, callback, 1, &argument, nullptr) == napi_pending_exception) {
    napi_value error = nullptr;
    napi_get_and_clear_last_exception(env, &error);
    napi_fatal_exception(env, error);
  }
  napi_close_handle_scope(env, scope);
}

void OnDone(uv_async_t* signal) {
  auto* binding = static_cast<Binding*>(signal->data);
  if (binding->pool == nullptr) return;
  size_t count = 0;
  for (ReadJob* next = binding->pool->TakeDone(); next != nullptr;) {
    const std::unique_ptr<ReadJob> job(std::exchange(next, next->next));
    // A callback may have closed it.
    if (binding->pool == nullptr) continue;
    binding->control->completions[count++] = {static_cast<double>(job->id), static_cast<double>(job->result),
                                              static_cast<double>(job->took_ns) / 1000};
    if (--binding->in_flight == 0) uv_unref(reinterpret_cast<uv_handle_t*>(signal));
    if (count == kCompletionsMax || next == nullptr) CallBack(binding, std::exchange(count, 0));
  }
}

// rowFileOpen(path, pageBytes, dictionary, threadsMax, control, onDone): a handle, or -errno
napi_value Open(napi_env env, napi_callback_info info) {
  const Arguments args(env, info);
  std::string_view path;
  std::string_view dictionary;
  uint32_t page_bytes = 0;
  uint32_t threads_max = 0;
  uint8_t* control = nullptr;
  size_t control_bytes = 0;
  uv_loop_t* loop = nullptr;
  if (args.count < 6 || !args.Text(0, &path) || !args.Integer(1, &page_bytes) || page_bytes < 512 ||
      !args.Text(2, &dictionary) || !args.Integer(3, &threads_max) || !args.Bytes(4, &control, &control_bytes) ||
      control_bytes != sizeof(ControlBlock) || napi_get_uv_event_loop(env, &loop) != napi_ok) {
    return Number(env, -EINVAL);
  }
  const int fd = open(std::string(path).c_str(), O_RDONLY | O_CLOEXEC);
  if (fd < 0) return Number(env, -errno);
  auto file = std::make_unique<RowFile>(fd, page_bytes, std::string(dictionary));
  auto signal = std::make_unique<uv_async_t>();
  if (const int status = uv_async_init(loop, signal.get(), OnDone); status < 0) return Number(env, status);
  auto* binding = new Binding{env, reinterpret_cast<ControlBlock*>(control)};
  binding->signal = signal.release();
  binding->signal->data = binding;
  uv_unref(reinterpret_cast<uv_handle_t*>(binding->signal));
  binding->file = std::move(file);
  const auto on_done = [binding] { uv_async_send(binding->signal); };
  binding->pool = std::make_unique<ReadPool>(*binding->file, threads_max, on_done);
  napi_create_reference(env, args.values[4], 1, &binding->control_ref);
  napi_create_reference(env, args.values[5], 1, &binding->callback);
  binding->cleanup.Register(env, loop, [binding] { binding->Close(); });
  napi_value handle = nullptr;
  napi_create_external(
      env, binding,
      [](napi_env, void* data, void*) {
        const std::unique_ptr<Binding> gone(static_cast<Binding*>(data));
        if (gone->pool != nullptr) gone->Close();
      },
      nullptr, &handle);
  return handle;
}

// rowFileRead(handle, key, target, mayWait): as RowFile::Read
napi_value Read(napi_env env, napi_callback_info info) {
  const Arguments args(env, info);
  Binding* const binding = args.Opened();
  RowQuery query = {};
  uint32_t may_wait = 0;
  if (binding == nullptr || !args.Query(*binding->control, &query) || !args.Integer(3, &may_wait)) return nullptr;
  const auto mode = may_wait != 0 ? RowFile::Mode::kWait : RowFile::Mode::kCachedOnly;
  const int64_t result = binding->file->Read(query, mode, binding->scratch);
  binding->scratch.Shrink();
  if (result == kRowNotCached && query.extent.offset != 0) {
    binding->missed = query;
    binding->missed_key = query.key;
  }
  return Number(env, result);
}

// rowFileSubmit(handle, key, target, kind, id): the target must stay alive until the completion
napi_value Submit(napi_env env, napi_callback_info info) {
  const Arguments args(env, info);
  Binding* const binding = args.Opened();
  RowQuery query = {};
  uint32_t kind = 0;
  uint32_t id = 0;
  if (binding == nullptr || !args.Query(*binding->control, &query) || !args.Integer(3, &kind) ||
      kind > ReadJob::kReadTreeAhead || !args.Integer(4, &id)) {
    return Number(env, -EINVAL);
  }
  const RowQuery& missed = binding->missed;
  if (missed.transaction == query.transaction && missed.root == query.root && binding->missed_key == query.key) {
    query.extent = missed.extent;
  }
  auto* job = new ReadJob{id, static_cast<ReadJob::Kind>(kind), std::string(query.key), query};
  job->query.key = job->key;
  if (binding->in_flight++ == 0) uv_ref(reinterpret_cast<uv_handle_t*>(binding->signal));
  binding->pool->Submit(job);
  return Number(env, 0);
}

// rowFileClose(handle): no thread uses a target afterwards
napi_value Close(napi_env env, napi_callback_info info) {
  if (Binding* const binding = Arguments(env, info).Opened()) binding->Close();
  return nullptr;
}

}  // namespace

bool ExportRowFile(napi_env env, napi_value exports) {
  return Export(env, exports, "rowFileOpen", Open) && Export(env, exports, "rowFileRead", Read) &&
         Export(env, exports, "rowFileSubmit", Submit) && Export(env, exports, "rowFileClose", Close);
}

}  // namespace millrace
