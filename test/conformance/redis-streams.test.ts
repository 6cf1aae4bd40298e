import { test } from "node:test";
import { seeds } from "../support/torture.ts";
import { expectSameReplies } from "./same-replies.ts";

const largest = "18446744073709551615";
const ids = "0|1|1-1|1-2|1-3|1-4|1-5|1-6|1-8|1-9|1-11|2|2-1|3-0";

const words = {
  key: "a|a|a|a|a|a|a|a|b|b|none|text",
  group: "g|g|g|g|g|STREAMS",
  consumer: "ann|bob|\xff",
  id: `${ids}|${ids}|1-${largest}|01-+2|1-|18446744073709551616`,
  new: `1-*|1-*|1-*|1-*|2-*|2-*|3-*|0-*|0|2-5|1-${largest}|${largest}-${largest}`,
  start: `-|-|-|-|1|1-3|2|(1|(1-4|(-|+|(${largest}-${largest}`,
  end: "+|+|+|+|1|1-6|(2|(2-0|(1-4|(0-0",
  from: "0|0|1-2|1-7|2|$|$|>",
  next: ">|>|>|>|>|0|0|1-3|$",
  n: "0|1|1|2|3|5|8|20|-1|-2",
  idle: "0|0|-1|1000000",
};

const setup = [
  "CONFIG SET stream-node-max-entries 3",
  "SET text 1",
  "XGROUP CREATE a g 0 MKSTREAM",
  ...Array.from({ length: 10 }, (_, n) => `XADD a 1-* f ${n}`),
];

const commands = [
  "XADD key 1-*|2-* f v [g,\xff]",
  "XADD key [NOMKSTREAM] [MAXLEN,~|=,n] [MINID,id] [LIMIT,n] new f v",
  "XTRIM key MAXLEN [~] n [LIMIT,n]",
  "XTRIM key MINID [=] id",
  "XDEL key id [id]",
  "XLEN key",
  "XRANGE key start end [COUNT,n]",
  "XREVRANGE key end start [COUNT,n]",
  "XSETID key id [ENTRIESADDED,n] [MAXDELETEDID,id]",
  "XREAD [COUNT,n] [BLOCK,n] STREAMS key key from from",
  "XREADGROUP GROUP group consumer COUNT n [NOACK] [BLOCK,n] STREAMS key next",
  "XREADGROUP GROUP group consumer [COUNT,n] STREAMS key key next next",
  "XGROUP CREATE|SETID key group from [MKSTREAM] [ENTRIESREAD,n]",
  "XGROUP CREATECONSUMER|DELCONSUMER key group consumer",
  "XGROUP DESTROY key STREAMS",
  "XACK key group id [id,id]",
  "XPENDING key group",
  "XPENDING key group [IDLE,idle] start end n [consumer]",
  "XCLAIM key group consumer idle id id [TIME,n] [RETRYCOUNT,n] [FORCE] [JUSTID] [LASTID,id]",
  "XCLAIM key group consumer idle id [IDLE,2000000]",
  "XAUTOCLAIM key group consumer idle start [COUNT,n] [JUSTID]",
  "XINFO STREAM|GROUPS key",
  "XINFO STREAM key FULL [COUNT,n]",
  "XINFO CONSUMERS key group",
];

function normalize(reply: string, command: string): string {
  // Redis 7.0 gives the wrong reason when the sequence number of "ms-*" overflows.
  if (reply.startsWith("-ERR Elements are too large")) {
    return "-ERR The ID specified in XADD is equal or smaller than the target stream top item\r\n";
  }
  if (command.startsWith("XPENDING")) return reply.replaceAll(/:\d+\r\n:/g, "idle:");
  return reply.replaceAll(/(radix-tree-\w+|idle)\r\n:\d+|:\d{13}/g, "$1");
}

for (const seed of seeds(1, 1)) {
  test(`replies to stream commands match redis-server, seed ${seed}`, (t) => {
    return expectSameReplies(t, { seed, setup, words, commands, normalize });
  });
}
