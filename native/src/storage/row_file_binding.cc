// Bindings of RowFile and its ReadPool, for src/native/row-file.ts.

#include <fcntl.h>

#include <memory>
#include <utility>

#include "binding.h"
#include "check.h"
#include "runtime/loop_cleanup.h"
#include "storage/read_pool.h"

namespace millrace {
namespace {

constexpr size_t kCompletionsMax = 256;
constexpr size_t kWindowPagesMax = 256;

// Memory shared with TypeScript, since each argument would cost a call of N-API. See src/native/row-file.ts.
struct ControlBlock {
  double transaction, root, flags, from, bytes;
  struct {
    double id, result, took_us;
  } completions[kCompletionsMax];
};
static_assert(sizeof(ControlBlock) == (5 + 3 * kCompletionsMax) * sizeof(double));

// Stands in the place of a key when a window is read.
struct WindowPlan {
  double transaction, pages_root, deltas_root, records_root, tree_id, page_count;
  struct {
    double id, is_chunk, entries, body_bytes;
  } pages[kWindowPagesMax];
};

struct Binding {
  napi_env env;
  ControlBlock* control;
  napi_ref control_ref = nullptr;
  napi_ref callback = nullptr;
  std::unique_ptr<RowFile> file = nullptr;
  std::unique_ptr<ReadPool> pool = nullptr;
  Scratch scratch = {};
  std::unique_ptr<WindowReader> windows = nullptr;
  uv_async_t* signal = nullptr;
  // Wakes a thread once for all jobs of an event-loop iteration, just before the loop polls.
  uv_prepare_t* waker = nullptr;
  size_t in_flight = 0;
  LoopCleanup cleanup = {};

  ~Binding() {
    if (IsOpen()) Close();
  }

  bool IsOpen() const { return pool != nullptr; }

  void Close() {
    cleanup.Cancel();
    pool.reset();
    windows.reset();
    file.reset();
    uv_close(reinterpret_cast<uv_handle_t*>(signal),
             [](uv_handle_t* handle) { delete reinterpret_cast<uv_async_t*>(handle); });
    uv_close(reinterpret_cast<uv_handle_t*>(waker),
             [](uv_handle_t* handle) { delete reinterpret_cast<uv_prepare_t*>(handle); });
    for (napi_ref reference : {control_ref, callback}) napi_delete_reference(env, reference);
  }
};

// From the control block, and from the key and the target that follow the handle.
template <size_t kCount>
RowQuery QueryOf(Arguments<kCount>& args, const ControlBlock& control) {
  const Bytes target = args.Buffer(2);
  return {static_cast<uint64_t>(control.transaction), static_cast<uint64_t>(control.root), args.View(1),
          static_cast<uint32_t>(control.flags), static_cast<uint64_t>(control.from), target.data, target.length, {}};
}

// From the plan and the target that follow the handle.
template <size_t kCount>
WindowQuery WindowOf(Arguments<kCount>& args) {
  const auto whole = [](double number) { return static_cast<uint64_t>(number); };
  const Bytes key = args.Buffer(1), target = args.Buffer(2);
  const bool is_aligned = reinterpret_cast<uintptr_t>(key.data) % alignof(WindowPlan) == 0;
  if (!args.Require(key.length == sizeof(WindowPlan) && is_aligned)) return {};
  const auto& plan = *reinterpret_cast<const WindowPlan*>(key.data);
  WindowQuery query = {whole(plan.transaction), whole(plan.pages_root), whole(plan.deltas_root),
                       whole(plan.records_root), whole(plan.tree_id), {}, target.data};
  if (!args.Require(plan.page_count >= 1 && plan.page_count <= kWindowPagesMax)) return query;
  query.pages.reserve(whole(plan.page_count));
  for (size_t i = 0; i < plan.page_count; i++) {
    const auto& [id, is_chunk, entries, body_bytes] = plan.pages[i];
    args.Require(entries >= 0 && entries <= UINT32_MAX && body_bytes >= 0 && body_bytes <= UINT32_MAX);
    query.pages.push_back({whole(id), is_chunk != 0, whole(entries), whole(body_bytes)});
  }
  args.Require(query.TargetBytes() <= target.length);
  args.Require(reinterpret_cast<uintptr_t>(target.data) % alignof(uint32_t) == 0);
  return query;
}

void OnDone(uv_async_t* signal) {
  auto* binding = static_cast<Binding*>(signal->data);
  if (!binding->IsOpen()) return;
  size_t count = 0;
  for (ReadJob* next = binding->pool->TakeDone(); next != nullptr;) {
    const std::unique_ptr<ReadJob> job(std::exchange(next, next->next));
    // A callback may have closed it.
    if (!binding->IsOpen()) continue;
    CHECK(binding->in_flight > 0, "a job completes once");
    binding->control->completions[count++] = {static_cast<double>(job->id), static_cast<double>(job->result),
                                              static_cast<double>(job->took_ns) / 1000};
    if (--binding->in_flight == 0) uv_unref(reinterpret_cast<uv_handle_t*>(signal));
    if (count < kCompletionsMax && next != nullptr) continue;
    CallFromLoop(binding->env, binding->callback, std::exchange(count, 0));
  }
}

void OnPrepare(uv_prepare_t* waker) {
  uv_prepare_stop(waker);
  static_cast<Binding*>(waker->data)->pool->Wake();
}

// rowFileOpen(path, pageBytes, dictionary, threadsMax, control, onDone): a handle, or -errno
napi_value Open(napi_env env, napi_callback_info info) {
  Arguments<6> args(env, info);
  const std::string path = args.Text(0);
  const size_t page_bytes = args.Size(1, UINT32_MAX);
  std::string dictionary = args.Text(2);
  const size_t threads_max = args.Size(3);
  const Bytes control = args.Buffer(4);
  const napi_value callback = args.Value(5);
  uv_loop_t* loop = nullptr;
  args.Require(page_bytes >= 512 && control.length == sizeof(ControlBlock));
  if (!args.ok() || napi_get_uv_event_loop(env, &loop) != napi_ok) return Number(env, -EINVAL);
  const int fd = open(path.c_str(), O_RDONLY | O_CLOEXEC);
  if (fd < 0) return Number(env, -errno);
  const int direct_fd = open(path.c_str(), O_RDONLY | O_CLOEXEC | O_DIRECT);
  auto file = std::make_unique<RowFile>(fd, direct_fd, page_bytes, std::move(dictionary));
  auto signal = std::make_unique<uv_async_t>();
  if (const int status = uv_async_init(loop, signal.get(), OnDone); status < 0) return Number(env, status);
  auto* binding = new Binding{env, reinterpret_cast<ControlBlock*>(control.data)};
  binding->signal = signal.release();
  binding->signal->data = binding;
  uv_unref(reinterpret_cast<uv_handle_t*>(binding->signal));
  binding->waker = new uv_prepare_t{};
  uv_prepare_init(loop, binding->waker);
  binding->waker->data = binding;
  binding->file = std::move(file);
  binding->windows = std::make_unique<WindowReader>(*binding->file, binding->scratch, [] {});
  const auto on_done = [binding] { uv_async_send(binding->signal); };
  binding->pool = std::make_unique<ReadPool>(*binding->file, threads_max, on_done);
  napi_create_reference(env, args.Value(4), 1, &binding->control_ref);
  napi_create_reference(env, callback, 1, &binding->callback);
  binding->cleanup.Register(env, loop, [binding] { binding->Close(); });
  return NewHandle(env, binding);
}

// rowFileRead(handle, key, target, mayWait): as RowFile::Read, or undefined for invalid arguments
napi_value Read(napi_env env, napi_callback_info info) {
  Arguments<4> args(env, info);
  Binding* const binding = args.Handle<Binding>();
  if (binding == nullptr) return nullptr;
  RowQuery query = QueryOf(args, *binding->control);
  const auto mode = args.Int(3) != 0 ? RowFile::Mode::kWait : RowFile::Mode::kCachedOnly;
  if (!args.ok()) return nullptr;
  const int64_t result = binding->file->Read(query, mode, binding->scratch);
  binding->scratch.Shrink();
  return Number(env, result);
}

// rowFileReadWindow(handle, plan, target, mayWait): as WindowReader::Read, or undefined for invalid arguments
napi_value ReadWindow(napi_env env, napi_callback_info info) {
  Arguments<4> args(env, info);
  Binding* const binding = args.Handle<Binding>();
  if (binding == nullptr) return nullptr;
  WindowQuery query = WindowOf(args);
  const auto mode = args.Int(3) != 0 ? RowFile::Mode::kWait : RowFile::Mode::kCachedOnly;
  if (!args.ok()) return nullptr;
  const int64_t result = binding->windows->Read(query, mode);
  binding->scratch.Shrink();
  return Number(env, result);
}

// rowFileSubmit(handle, key, target, kind, id): the target must stay alive until the completion
napi_value Submit(napi_env env, napi_callback_info info) {
  Arguments<5> args(env, info);
  Binding* const binding = args.Handle<Binding>();
  if (binding == nullptr) return Number(env, -EINVAL);
  RowQuery query = QueryOf(args, *binding->control);
  const size_t kind = args.Size(3, ReadJob::kReadWindow);
  const auto id = static_cast<uint32_t>(args.Size(4));
  WindowQuery window = kind == ReadJob::kReadWindow ? WindowOf(args) : WindowQuery{};
  if (kind == ReadJob::kReadWindow) query.key = {};
  if (!args.ok()) return Number(env, -EINVAL);
  if (kind == ReadJob::kReadAhead) query.capacity = static_cast<size_t>(binding->control->bytes);
  auto* job = new ReadJob{id, static_cast<ReadJob::Kind>(kind), std::string(query.key), query, std::move(window)};
  job->query.key = job->key;
  if (binding->in_flight++ == 0) uv_ref(reinterpret_cast<uv_handle_t*>(binding->signal));
  binding->pool->Submit(job);
  uv_prepare_start(binding->waker, OnPrepare);
  return Number(env, 0);
}

// rowFileReadsWithoutWaiting(handle): 1 or 0
napi_value ReadsWithoutWaiting(napi_env env, napi_callback_info info) {
  const Binding* const binding = Arguments<1>(env, info).Handle<Binding>();
  return Number(env, binding != nullptr && binding->file->reads_without_waiting() ? 1 : 0);
}

// rowFileClose(handle): no thread uses a target afterwards
napi_value Close(napi_env env, napi_callback_info info) {
  if (Binding* const binding = Arguments<1>(env, info).Handle<Binding>()) binding->Close();
  return nullptr;
}

}  // namespace

bool ExportRowFile(napi_env env, napi_value exports) {
  return Export(env, exports,
                {{"rowFileOpen", Open},
                 {"rowFileRead", Read},
                 {"rowFileReadWindow", ReadWindow},
                 {"rowFileSubmit", Submit},
                 {"rowFileReadsWithoutWaiting", ReadsWithoutWaiting},
                 {"rowFileClose", Close}});
}

}  // namespace millrace
