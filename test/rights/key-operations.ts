/** The permission table for keys, ordered maps, namespaces and transactions. */
import { transactRequest } from "./operation.ts";
import type { PermissionRow } from "./operation.ts";
import { setOperations } from "./set-operations.ts";

const strings: readonly PermissionRow[] = [
  {
    does: "read a string",
    needs: "@read, reads the key",
    http: [["POST /api/v1/command", { command: ["GET", "{key}"] }]],
    resp: [
      "GET {key}",
      "MGET {key} {key}",
      "GETRANGE {key} 0 1",
      "SUBSTR {key} 0 1",
      "LCS {key} {key}",
      "GETBIT {key} 1",
      "BITCOUNT {key}",
      "BITPOS {key} 1",
      "BITFIELD_RO {key} GET u8 0",
    ],
    data: [["keys.get", "{key}"]],
    grpc: [transactRequest("keys.get", "{key}")],
  },
  {
    does: "store a string",
    needs: "@write, writes the key",
    resp: [
      "SET {key} new",
      "SETNX {key} new",
      "SETEX {key} 100 new",
      "PSETEX {key} 100000 new",
      "MSET {key} new {number} 5",
      "MSETNX {key} new {number} 5",
      "APPEND {key} new",
      "SETRANGE {key} 1 new",
    ],
    data: [["keys.set", "{key}", "new"]],
    grpc: [transactRequest("keys.set", "{key}", "new")],
  },
  {
    does: "store a string and get what was there",
    needs: "@write, reads and writes the key",
    resp: [
      "SET {key} new GET",
      "GETSET {key} new",
      "GETEX {key} EX 100",
      "SETBIT {key} 1 1",
      "BITFIELD {key} SET u8 0 1",
      "BITOP OR {key} {key}",
      "GETDEL {key}",
    ],
    data: [["keys.set", "{key}", "new", { get: true }]],
  },
  {
    does: "count",
    needs: "@write, reads and writes the key",
    resp: [
      "INCR {number}",
      "DECR {number}",
      "INCRBY {number} 2",
      "DECRBY {number} 2",
      "INCRBYFLOAT {number} 2",
    ],
    data: [["keys.increment", "{number}", 2n]],
  },
];

/** The SHA-1 hash of the script "return". */
const sha = "63143b6f8007b98c53ca2149822777b3566f9241";

const scripts: readonly PermissionRow[] = [
  {
    does: "run a script",
    needs: "+@all, reads and writes the key",
    resp: ["EVAL return 1 {key}", `EVALSHA ${sha} 1 {key}`, "FCALL f 1 {key}"],
  },
  {
    does: "run a read-only script",
    needs: "+@all, reads the key",
    resp: ["EVAL_RO return 1 {key}", `EVALSHA_RO ${sha} 1 {key}`, "FCALL_RO f 1 {key}"],
  },
  {
    does: "manage scripts",
    needs: "+@all",
    resp: ["LOAD return", `EXISTS ${sha}`, "KILL", "HELP"].map((rest) => `SCRIPT ${rest}`),
  },
  { does: "remove all scripts", needs: "+@all, all namespaces", resp: ["SCRIPT FLUSH"] },
  {
    does: "look at functions",
    needs: "+@all",
    resp: ["LIST", "STATS", "DUMP", "KILL", "HELP"].map((rest) => `FUNCTION ${rest}`),
  },
  {
    does: "change functions",
    needs: "@write @dangerous, all namespaces",
    resp: ["LOAD x", "DELETE x", "FLUSH", "RESTORE x"].map((rest) => `FUNCTION ${rest}`),
  },
];

const streams: readonly PermissionRow[] = [
  {
    does: "read a stream",
    needs: "@read, reads the key",
    resp: [
      "XRANGE {stream} - +",
      "XREVRANGE {stream} + -",
      "XREAD STREAMS {stream} 0",
      "XPENDING {stream} g",
      "XINFO STREAM {stream}",
      "XINFO GROUPS {stream}",
      "XINFO CONSUMERS {stream} g",
    ],
  },
  {
    does: "read a stream as a consumer",
    needs: "@write, reads the key",
    resp: ["XREADGROUP GROUP g STREAMS STREAMS {stream} >"],
  },
  {
    does: "change a stream or its groups",
    needs: "@write, writes the key",
    resp: [
      "XADD {stream} * field new",
      "XCLAIM {stream} g c 0 1",
      "XAUTOCLAIM {stream} g c 0 0",
      "XACK {stream} g 1",
      "XDEL {stream} 1",
      "XTRIM {stream} MAXLEN 0",
      "XSETID {stream} 4000000000000",
      "XGROUP CREATE {stream} h 0",
      "XGROUP SETID {stream} g $",
      "XGROUP CREATECONSUMER {stream} g c",
      "XGROUP DELCONSUMER {stream} g c",
      "XGROUP DESTROY {stream} h",
    ],
  },
  { does: "explain the commands on streams", needs: "+@all", resp: ["XGROUP HELP", "XINFO HELP"] },
];

const lists: readonly PermissionRow[] = [
  {
    does: "read a list",
    needs: "@read, reads the key",
    resp: ["LINDEX {list} 0", "LRANGE {list} 0 -1", "LPOS {list} a"],
    data: [
      ["keys.list.at", "{list}", 0],
      ["keys.list.range", "{list}"],
    ],
  },
  {
    does: "change a list",
    needs: "@write, writes the key",
    resp: [
      "LPUSH {list} new",
      "RPUSH {list} new",
      "LPUSHX {list} new",
      "RPUSHX {list} new",
      "LSET {list} 0 new",
      "LINSERT {list} AFTER a new",
      "LREM {list} 1 a",
      "LTRIM {list} 1 -1",
    ],
    data: [
      ["keys.list.push", "{list}", "new"],
      ["keys.list.unshift", "{list}", "new"],
      ["keys.list.set", "{list}", 0, "new"],
      ["keys.list.trim", "{list}", 0, -1],
      ["keys.list.remove", "{list}", "a"],
    ],
  },
  {
    does: "take from a list",
    needs: "@write, reads and writes the key",
    resp: [
      "LPOP {list}",
      "RPOP {list}",
      "LMPOP 1 {list} LEFT",
      "LMOVE {list} {list} LEFT RIGHT",
      "RPOPLPUSH {list} {list}",
      "BLPOP {list} 0.001",
      "BRPOP {list} 0.001",
      "BLMPOP 0.001 1 {list} LEFT",
      "BLMOVE {list} {list} LEFT RIGHT 0.001",
      "BRPOPLPUSH {list} {list} 0.001",
    ],
    data: [
      ["keys.list.pop", "{list}"],
      ["keys.list.shift", "{list}"],
      ["keys.list.take", "{list}"],
      ["keys.list.wait", "{list}", { waitMs: 1 }],
    ],
  },
];

const hashes: readonly PermissionRow[] = [
  {
    does: "read a hash",
    needs: "@read, reads the key",
    resp: [
      "HGET {hash} field",
      "HMGET {hash} field",
      "HGETALL {hash}",
      "HKEYS {hash}",
      "HVALS {hash}",
      "HRANDFIELD {hash}",
      "HSCAN {hash} 0",
    ],
    data: [
      ["keys.hash.get", "{hash}", "field"],
      ["keys.hash.getAll", "{hash}"],
    ],
  },
  {
    does: "change a hash",
    needs: "@write, writes the key",
    resp: [
      "HSET {hash} field new",
      "HMSET {hash} field new",
      "HSETNX {hash} other new",
      "HDEL {hash} field",
    ],
    data: [
      ["keys.hash.set", "{hash}", { field: "new" }],
      ["keys.hash.delete", "{hash}", "field"],
    ],
  },
  {
    does: "count in a hash",
    needs: "@write, reads and writes the key",
    resp: ["HINCRBY {hash} count 2", "HINCRBYFLOAT {hash} count 2"],
    data: [["keys.hash.increment", "{hash}", "count", 2n]],
  },
];

const anyKeys: readonly PermissionRow[] = [
  {
    does: "tell when a key expires",
    needs: "@read, reads the key",
    resp: ["TTL {key}", "PTTL {key}", "EXPIRETIME {key}", "PEXPIRETIME {key}"],
    data: [["keys.ttl", "{key}"]],
  },
  {
    does: "describe a key, but not what it holds",
    needs: "@read, reads or writes the key",
    resp: [
      "EXISTS {key}",
      "TOUCH {key}",
      "TYPE {key}",
      "STRLEN {key}",
      "SCARD {set}",
      "SISMEMBER {set} a",
      "ZCARD {zset}",
      "XLEN {stream}",
      "LLEN {list}",
      "HLEN {hash}",
      "HSTRLEN {hash} field",
      "HEXISTS {hash} field",
      "OBJECT ENCODING {key}",
      "OBJECT FREQ {key}",
      "OBJECT IDLETIME {key}",
      "OBJECT REFCOUNT {key}",
      "MEMORY USAGE {key}",
    ],
    data: [
      ["keys.exists", "{key}", "{hash}"],
      ["keys.type", "{key}"],
      ["keys.list.length", "{list}"],
      ["keys.sets.has", "{set}", "a"],
      ["keys.sets.size", "{set}"],
      ["keys.sorted.size", "{zset}"],
    ],
  },
  {
    does: "choose when a key expires",
    needs: "@write, writes the key",
    resp: [
      "EXPIRE {key} 100",
      "PEXPIRE {key} 100000",
      "EXPIREAT {key} 4000000000",
      "PEXPIREAT {key} 4000000000000",
      "PERSIST {key}",
    ],
    data: [
      ["keys.expire", "{key}", 100_000],
      ["keys.persist", "{key}"],
    ],
  },
  { does: "count a HyperLogLog", needs: "@read, reads the key", resp: ["PFCOUNT {new}"] },
  { does: "add to a HyperLogLog", needs: "@write, writes the key", resp: ["PFADD {new} a"] },
  { does: "merge sketches", needs: "@write, reads and writes the key", resp: ["PFMERGE {new}"] },
  { does: "dump a key", needs: "@read, reads the key", resp: ["DUMP {key}"] },
  { does: "restore", needs: "@write @dangerous, writes the key", resp: ["RESTORE {new} 0 x"] },
  { does: "sort", needs: "@write @dangerous, reads the key", resp: ["SORT {list} ALPHA"] },
  { does: "only sort", needs: "@read @dangerous, reads the key", resp: ["SORT_RO {list} ALPHA"] },
  {
    does: "copy, rename or move a key",
    needs: "@write, reads and writes the key",
    resp: ["COPY {key} {new}", "RENAMENX {key} {new}", "RENAME {key} {new}", "MOVE {key} 1"],
  },
  {
    does: "delete keys",
    needs: "@write, writes the key",
    resp: ["DEL {key} {hash}", "UNLINK {number}"],
    data: [["keys.delete", "{key}", "{hash}"]],
  },
  {
    does: "list the keys of a namespace",
    needs: "@read",
    resp: ["SCAN 0", "RANDOMKEY", "DBSIZE"],
    http: ["GET /api/v1/keys"],
    data: ["keys.scan"],
  },
  {
    does: "delete the keys with a prefix",
    needs: "@write, reads and writes the key",
    http: [
      ["POST /api/v1/tasks", { action: "delete-keys", filter: { prefix: "{prefix}none" } }],
      ["POST /api/v1/jobs", { action: "delete-keys", filter: { prefix: "{prefix}none" } }],
    ],
  },
  {
    does: "list all keys of a namespace at once",
    needs: "@read @dangerous",
    resp: ["KEYS *"],
  },
  {
    does: "delete all keys of a namespace",
    needs: "@write @dangerous",
    resp: ["SWAPDB 1 2", "FLUSHDB"],
  },
  {
    does: "delete all keys",
    needs: "@write @dangerous, all namespaces",
    resp: ["FLUSHALL"],
  },
];

const maps: readonly PermissionRow[] = [
  {
    does: "read an ordered map",
    needs: "@read, reads the key",
    resp: [
      "ZGET {entry}",
      "ZGET.I64 {i64}",
      "ZGET.F64 {f64}",
      "ZGET.D128 {d128}",
      "ZWATCH {entry} TIMEOUT 1",
    ],
    data: [
      ["zmap.get", "{entry}"],
      ["zmap.i64.get", "{i64}"],
      ["zmap.f64.get", "{f64}"],
      ["zmap.d128.get", "{d128}"],
    ],
    grpc: [["DataService.WatchMap", { namespace: "{namespace}", key: "{entry}" }]],
  },
  {
    does: "read a range of an ordered map",
    needs: "@read, reads the key",
    resp: ["ZGETRANGE {entry} {entry}~", "ZGETKEY {entry}", "ZGETRANGESIZE {entry} {entry}~"],
    data: [
      ["zmap.range", { begin: "{entry}", end: "{entry}~" }],
      ["zmap.key", "{entry}", "first_greater_or_equal"],
    ],
  },
  {
    does: "change an ordered map",
    needs: "@write, writes the key",
    resp: [
      "ZSET {entry} new",
      "ZMUTATE {entry} APPEND_IF_FITS new",
      "ZSET.I64 {i64} 1",
      "ZSET.F64 {f64} 1",
      "ZSET.D128 {d128} 1",
      "ZDEL {entry}",
    ],
    data: [
      ["zmap.set", "{entry}", "new"],
      ["zmap.mutate", "{entry}", "APPEND_IF_FITS", "new"],
      ["zmap.i64.set", "{i64}", 1n],
      ["zmap.f64.set", "{f64}", 1],
      ["zmap.d128.set", "{d128}", "1"],
      ["zmap.delete", "{entry}"],
    ],
  },
  {
    does: "count in an ordered map",
    needs: "@write, writes the key",
    resp: ["ZINC.I64 {i64} 1", "ZINC.F64 {f64} 1", "ZINC.D128 {d128} 1"],
    data: [
      ["zmap.i64.increment", "{i64}", 1n],
      ["zmap.f64.increment", "{f64}", 1],
      ["zmap.d128.increment", "{d128}", "1"],
    ],
  },
  {
    does: "delete a range of an ordered map",
    needs: "@write, writes the key",
    resp: ["ZDELRANGE {entry} {entry}~"],
    data: [["zmap.deleteRange", { begin: "{entry}", end: "{entry}~" }]],
  },
];

const namespaces: readonly PermissionRow[] = [
  {
    does: "look at namespaces",
    needs: "@read or @write, the namespace",
    resp: [
      "NAMESPACE EXISTS {namespace}",
      "NAMESPACE LIST {namespace}",
      "NAMESPACE USE {namespace}",
    ],
    data: [
      ["namespaces.exists", "{namespace}"],
      ["namespaces.getCache", "{namespace}"],
      ["namespaces.list", "{namespace}"],
    ],
  },
  {
    does: "tell the namespace of the connection",
    needs: "@read or @write",
    resp: ["NAMESPACE CURRENT"],
  },
  {
    does: "see the cache of a namespace",
    needs: "@read",
    http: ["GET /api/v1/cache"],
  },
  {
    does: "make a namespace a cache",
    needs: "@admin, the namespace",
    http: [["PUT /api/v1/cache", { maxBytes: 0 }]],
    data: [["namespaces.setCache", "{namespace}", { maxBytes: 0 }]],
  },
  {
    does: "make, move and remove namespaces",
    needs: "@write, the namespace and those below",
    isSequence: true,
    resp: [
      "NAMESPACE CREATE {namespace}.new",
      "NAMESPACE MOVE {namespace}.old {namespace}.newer",
      "NAMESPACE REMOVE {namespace}.new",
      "NAMESPACE PURGE {namespace}.new",
    ],
    data: [
      ["namespaces.create", "{namespace}.new"],
      ["namespaces.move", "{namespace}.old", "{namespace}.newer"],
      ["namespaces.remove", "{namespace}.new"],
      ["namespaces.purge", "{namespace}.new"],
    ],
  },
];

const transactions: readonly PermissionRow[] = [
  {
    does: "run a transaction",
    needs: "@transaction",
    resp: [
      "BEGIN",
      "COMMIT",
      "ROLLBACK",
      "SNAPSHOTREAD ON",
      "GETREADVERSION",
      "GETAPPROXIMATESIZE",
      "MULTI",
      "EXEC",
      "DISCARD",
      "UNWATCH",
    ],
    grpc: [["DataService.Transact", { operation: "begin" }]],
  },
  { does: "watch a key", needs: "@transaction, reads or writes the key", resp: ["WATCH {key}"] },
];

export const keyOperations: readonly PermissionRow[] = [
  ...strings,
  ...setOperations,
  ...lists,
  ...streams,
  ...hashes,
  ...anyKeys,
  ...maps,
  ...namespaces,
  ...transactions,
  ...scripts,
];
