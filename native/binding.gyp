# Builds native/build/Release/millrace.node: what TypeScript cannot do, or not fast enough. Loaded by src/native/addon.ts only.
# Built by scripts/install/native.mjs.
{
  "targets": [
    {
      "target_name": "millrace",
      "sources": [
        "src/addon.cc",
        "src/lua/fiber.cc",
        "src/lua/lua_binding.cc",
        "src/lua/lua_cjson.cc",
        "src/lua/lua_cmsgpack.cc",
        "src/lua/lua_constructors.cc",
        "src/lua/lua_global_access.cc",
        "src/lua/lua_host.cc",
        "src/lua/lua_intern_table.cc",
        "src/lua/lua_interrupt.cc",
        "src/lua/lua_jobs.cc",
        "src/lua/lua_json_decode.cc",
        "src/lua/lua_json_encode.cc",
        "src/lua/lua_library.cc",
        "src/lua/lua_memory.cc",
        "src/lua/lua_nesting.cc",
        "src/lua/lua_order.cc",
        "src/lua/lua_redis_api.cc",
        "src/lua/lua_resp.cc",
        "src/lua/lua_sandbox.cc",
        "src/lua/lua_source.cc",
        "src/lua/lua_struct.cc",
        "src/lua/lua_watchdog.cc",
        "src/net/nonblocking_socket.cc",
        "src/net/peer_exchange.cc",
        "src/net/reactor.cc",
        "src/net/reactor_binding.cc",
        "src/net/socket_send.cc",
        "src/rdb/crc64.cc",
        "src/rdb/lzf.cc",
        "src/rdb/stream_node.cc",
        "src/runtime/heap_trim.cc",
        "src/runtime/libm_binding.cc",
        "src/runtime/loop_cpu_meter.cc",
        "src/runtime/memory_binding.cc",
        "src/runtime/stopwatch.cc",
        "src/runtime/suspended_time.cc",
        "src/storage/bus_error.cc",
        "src/storage/cache_sweeper.cc",
        "src/storage/codec_binding.cc",
        "src/storage/crc32c.cc",
        "src/storage/entry_filter.cc",
        "src/storage/file_cache_binding.cc",
        "src/storage/file_system.cc",
        "src/storage/huffman.cc",
        "src/storage/journal_records.cc",
        "src/storage/json_match.cc",
        "src/storage/lmdb_page_binding.cc",
        "src/storage/lz4.cc",
        "src/storage/page_items.cc",
        "src/storage/read_pool.cc",
        "src/storage/row_codec.cc",
        "src/storage/row_file.cc",
        "src/storage/row_file_binding.cc",
        "src/storage/stall_alarm.cc",
        "src/storage/window_reader.cc",
        "src/storage/wire_entries.cc"
      ],
      "include_dirs": ["src", "/usr/include/luajit-2.1", "/usr/local/include/luajit-2.1"],
      # Node exports its own zstd, whose functions would replace those of a shared libzstd. So the addon has a hidden copy.
      "libraries": ["-lluajit-5.1", "-l:libzstd.a", "-Wl,--exclude-libs,libzstd.a", "-lrt"],
      "cflags": [
        "-Wall", "-Wextra", "-Werror", "-O3", "-fno-plt", "-flto", "-fvisibility=hidden",
        # arm64 gives the results of x86-64: a signed char, and a product that is rounded before it is added.
        "-fsigned-char", "-ffp-contract=off"
      ],
      # LuaJIT is shipped beside the addon. Detached threads may outlive the worker that loaded it, so it stays loaded.
      "ldflags": ["-flto=auto", "-Wl,-rpath,'$$ORIGIN'", "-Wl,-z,nodelete"],
      # A Node linked to a shared libuv keeps uv.h in the include directory of its prefix.
      "cflags_cc": ["-std=c++20", "-idirafter<(node_root_dir)/include"],
      "defines": ["NAPI_VERSION=8"],
      "configurations": {
        "Debug": {
          "cflags!": ["-O3"],
          "cflags": ["-O1", "-g", "-fno-omit-frame-pointer", "-fsanitize=address"],
          "ldflags": ["-fsanitize=address"]
        }
      }
    }
  ]
}
