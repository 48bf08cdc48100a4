-- Writes event groups of one shard with MBAPPEND, under the fence. Millrace only.
-- KEYS 1 wm, then mbmeta and the stream of each group
-- ARGV 1 epoch of the owner, then the arguments of MBAPPEND that follow its keys
-- Returns the outcome or error of each group, or one error for all of them.
-- include _watermark.lua
-- include _lowest_lane.lua

local blob, fault = watermark(KEYS[1], ARGV[1])
if not blob then return fault end
-- A shard whose watermarks are damaged takes nothing: they could not move over it.
local w
w, fault = lowest_lane(blob)
if not w then return fault end
local words = { #KEYS - 1 }
for i = 2, #KEYS do words[i] = KEYS[i] end
for i = 2, #ARGV do words[#KEYS + i - 1] = ARGV[i] end
return redis.call('MBAPPEND', unpack(words))
