// Bindings of the reactor, for src/native/reactor.ts.

#include "binding.h"
#include "net/reactor.h"
#include "runtime/loop_cleanup.h"

namespace millrace {
namespace {

// A reactor, and the JavaScript objects that it uses.
struct ReactorHandle {
  napi_env env;
  napi_ref callback;
  napi_ref input;
  napi_ref events;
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

// A handle, or -errno.
napi_value Open(napi_env env, uv_loop_t* loop, napi_value on_events, SharedBytes input, SharedBytes events) {
  auto* handle = new ReactorHandle{env, Keep(env, on_events), Keep(env, input.value), Keep(env, events.value)};
  handle->reactor = new Reactor(input.data(), input.size(), reinterpret_cast<ReactorEvent*>(events.data()),
                                events.size() / sizeof(ReactorEvent), OnEvents, handle);
  const napi_value result = NewHandle(env, handle);
  if (const int status = handle->reactor->Start(loop); status != 0) return Number(env, status);
  handle->cleanup.Register(env, loop, [handle] { handle->Stop(); });
  return result;
}

int Add(ReactorHandle* handle, int fd) { return handle->reactor->Add(fd); }
int AddListener(ReactorHandle* handle, int fd) { return handle->reactor->AddListener(fd); }
int Accept(ReactorHandle* handle, size_t slot) { return handle->reactor->Accept(slot); }
void Watch(ReactorHandle* handle, size_t slot, int watched) { handle->reactor->Watch(slot, watched); }
size_t ReceiveMore(ReactorHandle* handle) { return handle->reactor->ReceiveMore(); }
void Close(ReactorHandle* handle, size_t slot) { handle->reactor->Close(slot); }
void Stop(ReactorHandle* handle) { handle->Stop(); }

const Exports kExports = {{"reactorOpen", Bind<Open>}, {"reactorAdd", Bind<Add>},
                          {"reactorAddListener", Bind<AddListener>}, {"reactorAccept", Bind<Accept>},
                          {"reactorWatch", Bind<Watch>}, {"reactorReceiveMore", Bind<ReceiveMore>},
                          {"reactorClose", Bind<Close>}, {"reactorStop", Bind<Stop>},
                          {"reserveWatch", Bind<ReserveWatch>}};

}  // namespace
}  // namespace millrace
