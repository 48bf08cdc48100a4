// Bindings of RowFile and its ReadPool, for src/native/row-file.ts.

#include <fcntl.h>

#include <algorithm>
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

// Most of them wait for the device at any time.
constexpr size_t kSearchThreadsPerCore = 4;

struct Binding {
  napi_env env;
  ControlBlock* control;
  napi_ref control_ref = nullptr;
  napi_ref callback = nullptr;
  std::unique_ptr<RowFile> file = nullptr;
  std::unique_ptr<ReadPool> pool = nullptr;
  // A search keeps all cores busy, and must not delay the owner or other reads.
  std::unique_ptr<ReadPool> search_pool = nullptr;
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
    search_pool.reset();
    windows.reset();
    file.reset();
    uv_close(reinterpret_cast<uv_handle_t*>(signal),
             [](uv_handle_t* handle) { delete reinterpret_cast<uv_async_t*>(handle); });
    uv_close(reinterpret_cast<uv_handle_t*>(waker),
             [](uv_handle_t* handle) { delete reinterpret_cast<uv_prepare_t*>(handle); });
    for (napi_ref reference : {control_ref, callback}) napi_delete_reference(env, reference);
  }
};

RowQuery QueryOf(const ControlBlock& control, std::string_view key, Bytes target) {
  return {static_cast<uint64_t>(control.transaction), static_cast<uint64_t>(control.root), key,
          static_cast<uint32_t>(control.flags), static_cast<uint64_t>(control.from), target.data(), target.size(), {}};
}

// False if `key` is no valid plan for that target.
bool ReadPlan(std::string_view key, Bytes target, std::string_view filter, WindowQuery& query) {
  const auto whole = [](double number) { return static_cast<uint64_t>(number); };
  const bool is_aligned = reinterpret_cast<uintptr_t>(key.data()) % alignof(WindowPlan) == 0;
  if (key.size() != sizeof(WindowPlan) || !is_aligned) return false;
  const auto& plan = *reinterpret_cast<const WindowPlan*>(key.data());
  query = {whole(plan.transaction), whole(plan.pages_root), whole(plan.deltas_root), whole(plan.records_root),
           whole(plan.tree_id), {}, target.data(), filter};
  if (!(plan.page_count >= 1 && plan.page_count <= kWindowPagesMax)) return false;
  query.pages.reserve(whole(plan.page_count));
  for (size_t i = 0; i < plan.page_count; i++) {
    const auto& [id, is_chunk, entries, body_bytes] = plan.pages[i];
    if (!(entries >= 0 && entries <= UINT32_MAX && body_bytes >= 0 && body_bytes <= UINT32_MAX)) return false;
    query.pages.push_back({whole(id), is_chunk != 0, whole(entries), whole(body_bytes)});
  }
  return query.TargetBytes() <= target.size() && reinterpret_cast<uintptr_t>(target.data()) % alignof(uint32_t) == 0;
}

void Complete(Binding* binding, ReadJob* jobs) {
  size_t count = 0;
  for (ReadJob* next = jobs; next != nullptr;) {
    const std::unique_ptr<ReadJob> job(std::exchange(next, next->next));
    // A callback may have closed it.
    if (!binding->IsOpen()) continue;
    CHECK(binding->in_flight > 0, "a job completes once");
    binding->control->completions[count++] = {static_cast<double>(job->id), static_cast<double>(job->result),
                                              static_cast<double>(job->took_ns) / 1000};
    if (--binding->in_flight == 0) uv_unref(reinterpret_cast<uv_handle_t*>(binding->signal));
    if (count < kCompletionsMax && next != nullptr) continue;
    CallFromLoop(binding->env, binding->callback, std::exchange(count, 0));
  }
}

void OnDone(uv_async_t* signal) {
  auto* binding = static_cast<Binding*>(signal->data);
  if (binding->IsOpen()) Complete(binding, binding->pool->TakeDone());
  if (binding->IsOpen()) Complete(binding, binding->search_pool->TakeDone());
}

void OnPrepare(uv_prepare_t* waker) {
  uv_prepare_stop(waker);
  auto* binding = static_cast<Binding*>(waker->data);
  binding->pool->Wake();
  binding->search_pool->Wake();
}

// A handle, or -errno.
napi_value Open(napi_env env, uv_loop_t* loop, std::string path, size_t page_bytes, std::string dictionary,
                size_t threads_max, SharedBytes control, napi_value callback) {
  if (page_bytes < 512 || page_bytes > UINT32_MAX || control.size() != sizeof(ControlBlock)) return Invalid(env);
  const int fd = open(path.c_str(), O_RDONLY | O_CLOEXEC);
  if (fd < 0) return Number(env, -errno);
  const int direct_fd = open(path.c_str(), O_RDONLY | O_CLOEXEC | O_DIRECT);
  auto file = std::make_unique<RowFile>(fd, direct_fd, page_bytes, std::move(dictionary));
  auto signal = std::make_unique<uv_async_t>();
  if (const int status = uv_async_init(loop, signal.get(), OnDone); status < 0) return Number(env, status);
  auto* binding = new Binding{env, reinterpret_cast<ControlBlock*>(control.data())};
  binding->signal = signal.release();
  binding->signal->data = binding;
  uv_unref(reinterpret_cast<uv_handle_t*>(binding->signal));
  binding->waker = new uv_prepare_t{};
  uv_prepare_init(loop, binding->waker);
  binding->waker->data = binding;
  binding->file = std::move(file);
  binding->windows = std::make_unique<WindowReader>(*binding->file, binding->scratch, [] {});
  const auto on_done = [binding] { uv_async_send(binding->signal); };
  binding->pool = std::make_unique<ReadPool>(*binding->file, ReadPool::Priority::kNormal, threads_max, on_done);
  const size_t search_threads = std::min<size_t>(threads_max, kSearchThreadsPerCore * uv_available_parallelism());
  binding->search_pool =
      std::make_unique<ReadPool>(*binding->file, ReadPool::Priority::kBackground, search_threads, on_done);
  binding->control_ref = Keep(env, control.value);
  binding->callback = Keep(env, callback);
  binding->cleanup.Register(env, loop, [binding] { binding->Close(); });
  return NewHandle(env, binding);
}

RowFile::Mode ModeOf(bool may_wait) { return may_wait ? RowFile::Mode::kWait : RowFile::Mode::kCachedOnly; }

// As RowFile::Read.
int64_t Read(Binding* binding, std::string_view key, Bytes target, bool may_wait) {
  RowQuery query = QueryOf(*binding->control, key, target);
  const int64_t result = binding->file->Read(query, ModeOf(may_wait), binding->scratch);
  binding->scratch.Shrink();
  return result;
}

// As WindowReader::Read, or undefined for an invalid plan.
napi_value ReadWindow(Binding* binding, std::string_view plan, Bytes target, bool may_wait, std::string_view filter) {
  WindowQuery query;
  if (!ReadPlan(plan, target, filter, query)) return nullptr;
  const int64_t result = binding->windows->Read(query, ModeOf(may_wait));
  binding->scratch.Shrink();
  return Number(binding->env, result);
}

// The target, and the filter of a window, must stay alive until the completion.
int Submit(Binding* binding, std::string_view key, Bytes target, size_t kind, uint32_t id, std::string_view filter) {
  const bool is_window = kind == ReadJob::kReadWindow;
  WindowQuery window;
  if (kind > ReadJob::kReadWindow || (is_window && !ReadPlan(key, target, filter, window))) return -EINVAL;
  RowQuery query = QueryOf(*binding->control, is_window ? "" : key, target);
  if (kind == ReadJob::kReadAhead) query.capacity = static_cast<size_t>(binding->control->bytes);
  auto* job = new ReadJob{id, static_cast<ReadJob::Kind>(kind), std::string(query.key), query, std::move(window)};
  job->query.key = job->key;
  if (binding->in_flight++ == 0) uv_ref(reinterpret_cast<uv_handle_t*>(binding->signal));
  (filter.empty() ? binding->pool : binding->search_pool)->Submit(job);
  uv_prepare_start(binding->waker, OnPrepare);
  return 0;
}

bool ReadsWithoutWaiting(Binding* binding) { return binding->file->reads_without_waiting(); }

int DirectReadsOf(Binding* binding) { return static_cast<int>(binding->file->direct_reads()); }

// No thread uses a target afterwards.
void Close(Binding* binding) { binding->Close(); }

const Exports kExports = {{"rowFileOpen", Bind<Open>}, {"rowFileRead", Bind<Read, Undefined>},
                          {"rowFileReadWindow", Bind<ReadWindow, Undefined>}, {"rowFileSubmit", Bind<Submit>},
                          {"rowFileReadsWithoutWaiting", Bind<ReadsWithoutWaiting>},
                          {"rowFileDirectReads", Bind<DirectReadsOf>}, {"rowFileClose", Bind<Close>}};

}  // namespace
}  // namespace millrace
