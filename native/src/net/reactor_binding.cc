// Bindings of the reactor, for src/native/reactor.ts.

#include <fcntl.h>

#include "binding.h"
#include "net/reactor.h"
#include "runtime/loop_cleanup.h"

namespace millrace {
namespace {

// A reactor, and the JavaScript objects that it uses.
struct ReactorHandle {
  napi_env env;
  napi_ref callback = nullptr;
  napi_ref input = nullptr;
  napi_ref events = nullptr;
  Reactor* reactor = nullptr;
  LoopCleanup cleanup = {};

  bool IsOpen() const { return reactor != nullptr; }

  void Stop() {
    cleanup.Cancel();
    std::exchange(reactor, nullptr)->Stop();
    for (napi_ref reference : {callback, input, events}) napi_delete_reference(env, reference);
  }
};

void OnEvents(void* context, size_t events) {
  const auto* handle = static_cast<ReactorHandle*>(context);
  CallFromLoop(handle->env, handle->callback, events);
}

// reactorOpen(onEvents, input, events): a handle, or -errno
napi_value Open(napi_env env, napi_callback_info info) {
  Arguments<3> args(env, info);
  const Bytes input = args.Buffer(1);
  const Bytes events = args.Buffer(2);
  uv_loop_t* loop = nullptr;
  if (!args.ok() || napi_get_uv_event_loop(env, &loop) != napi_ok) return Number(env, -EINVAL);
  auto* handle = new ReactorHandle{env};
  napi_create_reference(env, args.Value(0), 1, &handle->callback);
  napi_create_reference(env, args.Value(1), 1, &handle->input);
  napi_create_reference(env, args.Value(2), 1, &handle->events);
  handle->reactor = new Reactor(input.data, input.length, reinterpret_cast<ReactorEvent*>(events.data),
                                events.length / sizeof(ReactorEvent), OnEvents, handle);
  const napi_value result = NewHandle(env, handle);
  if (const int status = handle->reactor->Start(loop); status != 0) return Number(env, status);
  handle->cleanup.Register(env, loop, [handle] { handle->Stop(); });
  return result;
}

// reactorAdd(handle, fd)
napi_value Add(napi_env env, napi_callback_info info) {
  Arguments<2> args(env, info);
  const auto* handle = args.Handle<ReactorHandle>();
  const int fd = args.Int(1);
  return Number(env, args.ok() ? handle->reactor->Add(fd) : -EINVAL);
}

// reactorDuplicate(fd)
napi_value Duplicate(napi_env env, napi_callback_info info) {
  Arguments<1> args(env, info);
  const int fd = args.Int(0);
  if (!args.ok()) return Number(env, -EINVAL);
  const int duplicate = fcntl(fd, F_DUPFD_CLOEXEC, 0);
  return Number(env, duplicate < 0 ? -errno : duplicate);
}

// reserveWatch(fd)
napi_value Reserve(napi_env env, napi_callback_info info) {
  Arguments<1> args(env, info);
  const int fd = args.Int(0);
  uv_loop_t* loop = nullptr;
  return Number(env, args.ok() && napi_get_uv_event_loop(env, &loop) == napi_ok ? ReserveWatch(loop, fd) : -EINVAL);
}

// reactorWatch(handle, slot, watched)
napi_value Watch(napi_env env, napi_callback_info info) {
  Arguments<3> args(env, info);
  const auto* handle = args.Handle<ReactorHandle>();
  const size_t slot = args.Size(1);
  const int watched = args.Int(2);
  if (args.ok()) handle->reactor->Watch(slot, watched);
  return nullptr;
}

// reactorReceiveMore(handle)
napi_value ReceiveMore(napi_env env, napi_callback_info info) {
  Arguments<1> args(env, info);
  const auto* handle = args.Handle<ReactorHandle>();
  return Number(env, args.ok() ? static_cast<int64_t>(handle->reactor->ReceiveMore()) : -EINVAL);
}

// reactorClose(handle, slot)
napi_value Close(napi_env env, napi_callback_info info) {
  Arguments<2> args(env, info);
  const auto* handle = args.Handle<ReactorHandle>();
  const size_t slot = args.Size(1);
  if (args.ok()) handle->reactor->Close(slot);
  return nullptr;
}

// reactorStop(handle)
napi_value Stop(napi_env env, napi_callback_info info) {
  Arguments<1> args(env, info);
  if (auto* handle = args.Handle<ReactorHandle>()) handle->Stop();
  return nullptr;
}

}  // namespace

bool ExportReactor(napi_env env, napi_value exports) {
  return Export(env, exports,
                {{"reactorOpen", Open}, {"reactorDuplicate", Duplicate}, {"reactorAdd", Add}, {"reactorWatch", Watch},
                 {"reactorReceiveMore", ReceiveMore}, {"reserveWatch", Reserve}, {"reactorClose", Close},
                 {"reactorStop", Stop}});
}

}  // namespace millrace
