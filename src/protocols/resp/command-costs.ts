/**
 * States for each command how long it can hold the thread, outside of a transaction and on one
 * shard. docs/design/large-keys.md has the details and the exceptions.
 *
 *   bounded    by a fixed limit, by the size of the request or of one value, or by the number of
 *              connections and users
 *   sliced     the work that grows with the data runs in time slices, and the rest is bounded
 *   user       it runs a script or a transaction of the client
 */
export type CommandCost = "bounded" | "sliced" | "user";

/** The lower-case command names for each cost. A subcommand with its own cost is `command|word`. */
export const commandNamesByCost: Readonly<Record<CommandCost, readonly string[]>> = {
  bounded: words(`
    ping echo hello auth quit reset select client session.attribute session.close
    acl kr.admin volume.admin time tick role command config memory slowlog lastsave save bgsave
    latency monitor cluster readonly readwrite asking wait dbsize flushdb flushall
    subscribe psubscribe ssubscribe unsubscribe punsubscribe sunsubscribe publish spublish pubsub
    type expire pexpire expireat pexpireat ttl pttl expiretime pexpiretime persist
    scan
    get set setnx setex psetex getex getdel getset append strlen getrange substr setrange
    incr decr incrby decrby incrbyfloat setbit getbit bitcount bitpos
    xlen xgroup
    llen lindex lset blpop brpop lmove rpoplpush blmove brpoplpush
    hsetnx hget hlen hstrlen hexists hincrby hincrbyfloat
    scard sismember smove
    zincrby zcard zscore geodist
    zset zget zdel zdelrange zmutate zwatch
    zset.i64 zinc.i64 zget.i64 zset.f64 zinc.f64 zget.f64 zset.d128 zinc.d128 zget.d128
    begin commit rollback snapshotread getreadversion getapproximatesize multi discard unwatch
    script namespace
    event.publish event.pending event.get event.state event.subscribe
    event.unsubscribe event.ack event.nack event.postpone event.extend event.take event.progress
    event.result event.replay series.stream series.unstream
    workflow.get workflow.steps workflow.list workflow.read workflow.start workflow.signal
    workflow.cancel workflow.fork workflow.claim workflow.step workflow.wait
    workflow.end workflow.write
    event.policy schedule.set schedule.pause schedule.resume schedule.run schedule.delete
    bucket.create bucket.locate bucket.remove bucket.purge bucket.close bucket.cursors
    bucket.watch`),
  sliced: words(`
    exists touch object keys randomkey move copy rename renamenx sort_ro mget lcs bitop xrange xrevrange
    bitfield bitfield_ro pfadd pfcount pfmerge
    lpush rpush lpushx rpushx lrange lpos linsert lrem lpop rpop lmpop blmpop ltrim
    hset hmset hdel hmget hgetall hkeys hvals hrandfield
    sadd srem smismember smembers spop srandmember sinter sunion sdiff sinterstore sunionstore
    sdiffstore sintercard
    zadd zrem zmscore zrandmember zrange zrevrange zrangebyscore zrevrangebyscore zrangebylex
    zrevrangebylex zrangestore zremrangebyrank zremrangebyscore zremrangebylex zpopmin zpopmax zmpop
    zrank zrevrank zcount zlexcount bzpopmin bzpopmax hscan sscan zscan xsetid
    bzmpop zunion zunionstore zinter zinterstore zdiff zdiffstore zintercard
    geoadd geohash geopos geosearch geosearchstore georadius georadius_ro georadiusbymember
    georadiusbymember_ro
    xadd xtrim xdel xread xreadgroup xpending xack xclaim xautoclaim xinfo xgroup|delconsumer
    del unlink mset msetnx dump restore sort swapdb watch memory|usage
    cluster|countkeysinslot cluster|getkeysinslot
    zgetkey zgetrangesize
    zgetrange namespace|list namespace|move namespace|remove namespace|purge event.batch bucket.list
    acl|dryrun acl|list info command|info command|docs config|get script|exists pubsub|numsub
    pubsub|shardnumsub command|getkeysandflags
    event.cancel event.reschedule workflow.save workflow.retry schedule.list
    bucket.insert bucket.divide bucket.query bucket.update bucket.delete bucket.advance
    bucket.count bucket.distinct bucket.aggregate bucket.findandmodify bucket.explain bucket.vector
    bucket.index`),
  user: words("exec eval evalsha eval_ro evalsha_ro fcall fcall_ro function"),
};

function words(text: string): string[] {
  return text.trim().split(/\s+/);
}
