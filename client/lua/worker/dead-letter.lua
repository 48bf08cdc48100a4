#!lua flags=allow-oom
-- Moves an entry of this consumer to the dead letters and acknowledges it. KEYS stream, dead-letter stream.
-- ARGV group, consumer, id, then the dead letter's fields. Answers the dead letter's id, or false when the entry
-- is not this consumer's any more: then somebody else decides about it, unless only this process knows of it.
-- include ../common/_checks.lua
-- include _pending.lua
local group, consumer, id = ARGV[1], ARGV[2], ARGV[3]
if not pendingRow(KEYS[1], group, id, consumer) and not forgotten(KEYS[1], group, id) then return false end
local refusal = denied('XACK', KEYS[1], group, id)
if refusal then return refusal end
local letter = redis.call('XADD', KEYS[2], '*', unpack(ARGV, 4))
redis.call('XACK', KEYS[1], group, id)
return letter
