// Bindings that write and verify the journal, and report a sync of it that does not end.

#include <fcntl.h>

#include "binding.h"
#include "storage/journal_verify.h"
#include "storage/journal_write.h"
#include "storage/stall_alarm.h"

namespace millrace {
namespace {

// writeRecords(fd, bytes, length, offset)
napi_value Write(napi_env env, napi_callback_info info) {
  Arguments<4> args(env, info);
  const int fd = args.Int(0);
  const Bytes bytes = args.Buffer(1);
  const size_t length = args.Size(2, bytes.length);
  const auto offset = static_cast<int64_t>(args.Size(3));
  return Number(env, args.ok() ? WriteRecords(fd, bytes.data, length, offset) : -EINVAL);
}

// intactRecordBytes(bytes, from, firstSequence, wanted): 0 for invalid arguments
napi_value Verify(napi_env env, napi_callback_info info) {
  Arguments<4> args(env, info);
  const Bytes bytes = args.Buffer(0);
  const size_t from = args.Size(1, bytes.length);
  const auto first_sequence = static_cast<uint64_t>(args.Integer(2));
  const auto wanted = static_cast<size_t>(args.Integer(3));
  return Number(env, args.ok() ? IntactRecordBytes(bytes.data + from, bytes.length - from, first_sequence, wanted) : 0);
}

// reserveRoom(fd, offset, bytes)
napi_value Reserve(napi_env env, napi_callback_info info) {
  Arguments<3> args(env, info);
  const int fd = args.Int(0);
  const int64_t offset = args.Integer(1);
  const int64_t bytes = args.Integer(2);
  return Number(env, args.ok() ? ReserveRoom(fd, offset, bytes) : -EINVAL);
}

// beginWriteBack(fd)
napi_value WriteBack(napi_env env, napi_callback_info info) {
  Arguments<1> args(env, info);
  const int fd = args.Int(0);
  // Node closes the descriptors that a worker opened when it ends.
  const int duplicate = args.ok() ? fcntl(fd, F_DUPFD_CLOEXEC, 0) : -1;
  if (duplicate >= 0) BeginWriteBack(duplicate);
  return nullptr;
}

// prepareStallAlarm(logPath, message)
napi_value PrepareAlarm(napi_env env, napi_callback_info info) {
  Arguments<2> args(env, info);
  const std::string log_path = args.Text(0), message = args.Text(1);
  return Number(env, args.ok() ? PrepareStallAlarm(log_path, message) : -EINVAL);
}

// setStallAlarm(ms)
napi_value SetAlarm(napi_env env, napi_callback_info info) {
  Arguments<1> args(env, info);
  const int64_t ms = args.Integer(0);
  if (args.ok()) SetStallAlarm(ms);
  return nullptr;
}

}  // namespace

bool ExportJournal(napi_env env, napi_value exports) {
  return Export(env, exports,
                {{"writeRecords", Write}, {"intactRecordBytes", Verify}, {"reserveRoom", Reserve},
                 {"beginWriteBack", WriteBack}, {"prepareStallAlarm", PrepareAlarm}, {"setStallAlarm", SetAlarm}});
}

}  // namespace millrace
