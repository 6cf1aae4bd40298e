/**
 * Clients move parcels between lists, sets and sorted sets on several shards, with commands,
 * blocking commands and scripts. Every audit finds each parcel exactly once.
 */
import assert from "node:assert/strict";
import { sleep } from "../../src/ports/sleep.ts";
import { closedReply } from "../support/pipe-client.ts";
import type { PipeClient } from "../support/pipe-client.ts";
import type { BankWorld } from "./bank.ts";

const PLACES = 4;
const parcels = Array.from({ length: 9 }, (_, n) => `parcel${n}`.padEnd(400, "."));

const rotate = `
  local from, to = ARGV[1], ARGV[2]
  local a = redis.call('rpop', 'list:' .. from)
  local b = redis.call('spop', 'set:' .. from)
  local c = redis.call('zpopmin', 'zset:' .. from)[1]
  if a then redis.call('sadd', 'set:' .. to, a) end
  if b then redis.call('zadd', 'zset:' .. to, math.random(9), b) end
  if c then redis.call('lpush', 'list:' .. to, c) end`;

const listAll = `
  local all = {}
  local function add(some) for _, each in ipairs(some) do all[#all + 1] = each end end
  for n = 0, ${PLACES - 1} do
    add(redis.call('lrange', 'list:' .. n, 0, -1))
    add(redis.call('smembers', 'set:' .. n))
    add(redis.call('zrange', 'zset:' .. n, 0, -1))
  end
  table.sort(all)
  return all`;

export class CollectionMoveWorkload {
  audits = 0;
  isOver = false;
  readonly #all: BankWorld;

  constructor(all: BankWorld) {
    this.#all = all;
  }

  async fill(): Promise<void> {
    await this.#all.until(this.#all.connect(0).call(["RPUSH", "list:0", ...parcels]));
  }

  async work(): Promise<void> {
    const { random, time, doors } = this.#all;
    let client = this.#all.connect(0);
    while (!this.isOver) {
      if (client.isClosed) client = this.#all.connect(random.below(doors));
      await (random.below(5) === 0 ? this.audit(client) : this.#move(client));
      await sleep(time, 1 + random.below(20));
    }
    client.close();
  }

  /** Asserts that each parcel exists once. Returns false if the database was unavailable. */
  async audit(client: PipeClient): Promise<boolean> {
    const answer = await client.call(["EVAL_RO", listAll, "0"]);
    if (answer === closedReply || String(answer).startsWith("-TRYAGAIN")) return false;
    assert.deepEqual(answer, parcels);
    this.audits++;
    return true;
  }

  async #move(client: PipeClient): Promise<void> {
    const { random } = this.#all;
    const from = random.below(PLACES);
    const to = random.below(PLACES);
    const script = ["EVAL", rotate, "1", `list:${from}`, String(from), String(to)];
    const ways = [
      [script],
      ["MULTI", `RPOPLPUSH list:${to} list:${from}`, script, "EXEC"],
      ["BEGIN", script, "COMMIT"],
      [`BLMOVE list:${from} list:${to} LEFT RIGHT 0.2`],
      [`SMOVE set:${from} set:${to} ${parcels[random.below(parcels.length)]}`],
      [`RENAMENX zset:${from} zset:${to}`],
    ];
    const answers = await client.pipeline(...(ways[random.below(ways.length)] ?? []));
    assert.doesNotMatch(String(answers), /-(?:CROSSSLOT|WRONGTYPE|ERR (?!no such key))/);
  }
}
