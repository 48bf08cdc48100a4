-- Moves a dead letter back to its stream. KEYS dead-letter stream, stream. ARGV the letter's id, then the new entry's
-- fields. Returns the new entry's id, or false when the letter is gone.
-- include ../common/_checks.lua
if #redis.call('XRANGE', KEYS[1], ARGV[1], ARGV[1]) == 0 then return false end
local refusal = denied('XDEL', KEYS[1], ARGV[1])
if refusal then return refusal end
local id = redis.call('XADD', KEYS[2], '*', unpack(ARGV, 2))
redis.call('XDEL', KEYS[1], ARGV[1])
return id
