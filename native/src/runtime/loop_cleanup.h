// Closes an object's libuv handles if its thread ends first. Node aborts the process when a terminated worker's event
// loop still has open handles.
#pragma once

#include <node_api.h>
#include <uv.h>

#include <functional>
#include <utility>

namespace millrace {

class LoopCleanup {
 public:
  ~LoopCleanup() { Cancel(); }

  // `close_handles` must call uv_close on each handle and must not run JavaScript.
  void Register(napi_env env, uv_loop_t* loop, std::function<void()> close_handles) {
    loop_ = loop;
    close_handles_ = std::move(close_handles);
    napi_add_async_cleanup_hook(env, Run, this, &hook_);
  }

  void Cancel() {
    if (hook_ != nullptr) napi_remove_async_cleanup_hook(std::exchange(hook_, nullptr));
  }

 private:
  static void Run(napi_async_cleanup_hook_handle hook, void* data) {
    auto* self = static_cast<LoopCleanup*>(data);
    self->hook_ = nullptr;
    self->close_handles_();
    // Node runs the loop until the hook is removed. This handle closes in the same iteration as the others.
    auto* marker = new uv_idle_t;
    uv_idle_init(self->loop_, marker);
    marker->data = hook;
    uv_close(reinterpret_cast<uv_handle_t*>(marker), [](uv_handle_t* handle) {
      napi_remove_async_cleanup_hook(static_cast<napi_async_cleanup_hook_handle>(handle->data));
      delete reinterpret_cast<uv_idle_t*>(handle);
    });
  }

  napi_async_cleanup_hook_handle hook_ = nullptr;
  uv_loop_t* loop_ = nullptr;
  std::function<void()> close_handles_;
};

}  // namespace millrace
