-- Opens a rebuilt mailbox to readers. KEYS 1 mbmeta   ARGV 1 id of the rebuild
-- Returns 0, with nothing written, if another rebuild has begun since.
if redis.call('HGET', KEYS[1], 'rebuild_id') ~= ARGV[1] then return 0 end
redis.call('HDEL', KEYS[1], 'rebuild_until')
return 1
