/** Administrative Redis commands, and the overflow handling of BITFIELD. */
import { map } from "./conversation.ts";
import type { Conversation, ExpectedReply } from "./conversation.ts";

const arity = (name: string): ExpectedReply =>
  `-ERR wrong number of arguments for '${name}' command`;
const tooMany = (command: string, word: string): ExpectedReply => {
  return `-ERR unknown subcommand or wrong number of arguments for '${word}'. Try ${command} HELP.`;
};
const notSet = (name: string, reason: string): ExpectedReply => {
  return `-ERR CONFIG SET failed (possibly related to argument '${name}') - ${reason}`;
};
const atLeast = (name: string, min: number): ExpectedReply => {
  return notSet(name, `argument must be between ${min} and 9223372036854775807 inclusive`);
};

export const adminConversations: readonly Conversation[] = [
  {
    name: "slow commands, latencies, other databases",
    steps: [
      ["SLOWLOG RESET", "+OK"],
      ["SLOWLOG GET 0", []],
      ["SLOWLOG GET x", "-ERR count should be greater than or equal to -1"],
      ["SLOWLOG FOO", "-ERR unknown subcommand 'FOO'. Try SLOWLOG HELP."],
      ["LATENCY LATEST", []],
      ["LATENCY HISTORY command", []],
      ["LATENCY RESET", ":0"],
      ["SET k v", "+OK"],
      ["MOVE k 0", "-ERR source and destination objects are the same"],
      ["MOVE k 99", "-ERR DB index is out of range"],
      ["MOVE k x", "-ERR value is not an integer or out of range"],
      ["MEMORY USAGE nothing", "nil"],
      ["MEMORY USAGE k SAMPLES", "-ERR syntax error"],
      ["MEMORY USAGE k FOO 1", "-ERR syntax error"],
      ["MEMORY USAGE k SAMPLES -1", "-ERR syntax error"],
      ["MEMORY USAGE k SAMPLES x", "-ERR value is not an integer or out of range"],
      ["OBJECT IDLETIME k", ":0"],
      ["OBJECT FREQ nothing", "nil"],
    ],
  },
  {
    name: "CLIENT PAUSE, UNBLOCK and TRACKINGINFO",
    steps: [
      ["CLIENT PAUSE x", "-ERR timeout is not an integer or out of range"],
      ["CLIENT PAUSE -1", "-ERR timeout is negative"],
      ["CLIENT PAUSE 10 foo", "-ERR CLIENT PAUSE mode must be WRITE or ALL"],
      ["CLIENT PAUSE 5 WRITE", "+OK"],
      ["SET k v", "+OK"],
      ["CLIENT UNPAUSE", "+OK"],
      ["CLIENT UNBLOCK 99999", ":0"],
      ["CLIENT UNBLOCK 99999 error", ":0"],
      ["CLIENT UNBLOCK 1 foo", "-ERR CLIENT UNBLOCK reason should be TIMEOUT or ERROR"],
      ["CLIENT UNBLOCK x", "-ERR value is not an integer or out of range"],
      ["CLIENT TRACKINGINFO", map("$flags", ["$off"], "$redirect", ":-1", "$prefixes", [])],
      ["CLIENT REPLY SKIP x", arity("client|reply")],
    ],
  },
  {
    name: "CONFIG SET checks numbers and names",
    steps: [
      ["CONFIG SET slowlog-max-len -1", atLeast("slowlog-max-len", 0)],
      ["CONFIG SET tracking-table-max-keys -1", atLeast("tracking-table-max-keys", 0)],
      ["CONFIG SET latency-monitor-threshold -1", atLeast("latency-monitor-threshold", 0)],
      ["CONFIG SET slowlog-log-slower-than -2", atLeast("slowlog-log-slower-than", -1)],
      ["CONFIG SET timeout 0 timeout 0", notSet("timeout", "duplicate parameter")],
      ["CONFIG SET timeout 0 save", "-ERR syntax error"],
      ["CONFIG SET maxmemory-policy NoEviction", "+OK"],
      ["CONFIG SET slowlog-log-slower-than 1001", "+OK"],
      ["CONFIG GET slowlog-log-slower-than", map("$slowlog-log-slower-than", "$1001")],
      ["CONFIG SET hash-max-ziplist-value 65", "+OK"],
      ["CONFIG GET hash-max-listpack-value", map("$hash-max-listpack-value", "$65")],
      ["CONFIG SET slowlog-log-slower-than 10000 hash-max-listpack-value 64", "+OK"],
    ],
  },
  {
    name: "COMMAND says what a request does with its keys",
    steps: [
      ["COMMAND INFO get|key config|get|key", ["nil", "nil"]],
      ["COMMAND GETKEYS OBJECT NOPE k", "-ERR Invalid command specified"],
      ["COMMAND GETKEYS MEMORY USAGE", "-ERR Invalid number of arguments specified for command"],
      ["COMMAND GETKEYSANDFLAGS PING a", "-ERR The command has no key arguments"],
    ],
  },
  {
    name: "mistakes in commands for operators",
    steps: [
      ["CLIENT KILL USER nobody", "-ERR No such user 'nobody'"],
      ["ACL CAT read write", tooMany("ACL", "CAT")],
      ["ACL LOG 1 2", tooMany("ACL", "LOG")],
      ["ACL GENPASS 1 2", tooMany("ACL", "GENPASS")],
      ["SLOWLOG GET 1 2", tooMany("SLOWLOG", "GET")],
      ["PUBSUB CHANNELS a b", tooMany("PUBSUB", "CHANNELS")],
      ["PUBSUB SHARDCHANNELS a b", tooMany("PUBSUB", "SHARDCHANNELS")],
      ["MULTI", "+OK"],
      ["SAVE", "-ERR Command not allowed inside a transaction"],
      ["DISCARD", "+OK"],
    ],
  },
  {
    name: "BITFIELD SET of a negative number in an unsigned field",
    steps: [
      ["BITFIELD k OVERFLOW SAT SET u8 0 -200", [":0"]],
      ["BITFIELD k GET u8 0", [":255"]],
      ["BITFIELD k SET u8 0 -200", [":255"]],
      ["BITFIELD k GET u8 0", [":56"]],
      ["BITFIELD k OVERFLOW FAIL SET u8 0 -1", ["nil"]],
    ],
  },
];
