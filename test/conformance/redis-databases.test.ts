import { test } from "node:test";
import { seeds } from "../support/torture.ts";
import { expectSameReplies } from "./same-replies.ts";

const words = { key: "a|b|c", value: "x|y", db: "0|0|1|1|15|15|16|4294967296" };

const commands = [
  "SELECT db",
  "SWAPDB db db",
  "MOVE key db",
  "COPY key key [DB,db] [REPLACE]",
  "SET|RPUSH key value",
  "HSET key f value",
  "EXPIREAT key 9999999999",
  "GET|LPOP|HLEN|TYPE|EXPIRETIME key",
  "DBSIZE|DBSIZE|DBSIZE|FLUSHDB",
];

for (const seed of seeds(1, 1)) {
  test(`numbered databases behave as in redis-server, seed ${seed}`, (t) => {
    return expectSameReplies(t, { seed, setup: ["SELECT 0"], words, commands });
  });
}
