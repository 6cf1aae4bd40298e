import { test } from "node:test";
import { seeds } from "../support/torture.ts";
import { expectSameReplies } from "./same-replies.ts";

const words = { key: "l|l|s|z|out|none|w1", n: "1|2|3|10|20", m: "0|1|2|5|-1" };
const tail = "[LIMIT,m,m] [GET,#|w*|h*->f|h*->|w1] [GET,#] [ASC|DESC] [STORE,out]";

// Sets hold only integers and ALPHA weights are unique, as the order is otherwise unspecified.
const setup = ["SADD s 1 10 2", "MSET w1 7 w2 50 w3 6 w10 4", "HSET h1 f 1e1", "HSET h2 f -inf"];
const commands = [
  "RPUSH l n n",
  "ZADD z n n",
  `SORT|SORT|SORT_RO key [BY,w*|h*->f|nosort] ${tail}`,
  `SORT s ALPHA [BY,w*] ${tail}`,
  "LRANGE out 0 -1",
];

for (const seed of seeds(1, 1)) {
  test(`replies to SORT match redis-server, seed ${seed}`, (t) => {
    return expectSameReplies(t, { seed, setup, words, commands });
  });
}
