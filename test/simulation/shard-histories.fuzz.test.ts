/**
 * The histories of test/isolation on keys and ordered maps of several shards, while processes are
 * killed, paused and cut off and slots move. They must be strictly serializable, which for single
 * commands is to be linearizable.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { sleep } from "../../src/ports/sleep.ts";
import { NotDone, RandomHistory } from "../isolation/random-history.ts";
import type { Connection } from "../isolation/random-history.ts";
import { closed } from "../support/pipe-client.ts";
import type { Answer, PipeClient } from "../support/pipe-client.ts";
import { createMaps, mapNamespaces } from "../support/sharded-maps.ts";
import { SimulatedShards } from "../support/simulated-shards.ts";
import { replayable, rounds, seeds } from "../support/torture.ts";
import { isError } from "./bank.ts";
import { ShardFaults } from "./shard-faults.ts";

const CLIENTS = 5;
const KILLS = 100;
const TRANSACTIONS_PER_VISIT = 4;
const moreLists = mapNamespaces.map((name) => `list:${name}`);
/** Errors that promise that nothing was done. */
const notDone =
  /^-(?:NOT_COMMITTED |.*Run it again|TRYAGAIN .*(?:nothing was done|is not running))/i;

/** Keeps the lists that are named after a namespace in its ordered map. */
class ListConnection implements Connection {
  readonly #client: PipeClient;
  /** Since MULTI: which of the replies of EXEC are asked for. */
  #asked: boolean[] = [];

  constructor(client: PipeClient) {
    this.#client = client;
  }

  async call(name: string, ...args: string[]): Promise<unknown> {
    const [key = "", value] = args;
    const inMap = value === undefined ? "ZGET list" : `ZMUTATE list ${value} APPEND_IF_FITS`;
    const isInMap = moreLists.includes(key);
    const asked = this.#asked;
    if (name === "MULTI") this.#asked = [];
    else if (name !== "EXEC") asked.push(...(isInMap ? [false, true, false] : [true]));
    const commands = isInMap
      ? [`NAMESPACE USE ${key.slice("list:".length)}`, inMap, "NAMESPACE USE global"]
      : [[name, ...args]];
    const answers = await this.#client.pipeline(...commands);
    const answer = answers[isInMap ? 1 : 0];
    if (!Array.isArray(answer)) return checked(answer);
    // EXEC must not do a part.
    if (answer.some(isError)) throw replyError(`EXEC answered ${String(answer)}`);
    return answer.filter((_, at) => asked[at]);
  }
}

function checked(answer: Answer): Answer {
  if (!isError(answer)) return answer;
  if (answer === closed) throw new Error("Connection is closed");
  throw notDone.test(String(answer)) ? new NotDone() : replyError(String(answer).slice(1));
}

function replyError(message: string): Error {
  return Object.assign(new Error(message), { name: "ReplyError" });
}

for (const seed of seeds(1, 100)) {
  test(`histories over shards that fail are strictly serializable, seed ${seed}`, async (t) => {
    await replayable(seed, async () => {
      const all = await SimulatedShards.start(t, { count: 4, seed, delayMsMax: 2 });
      await createMaps(all);
      const [history, faults] = [
        new RandomHistory({ mayEnd: true, moreLists }),
        new ShardFaults(all, rounds(40, 200)),
      ];
      const run = { isOver: false, visits: 0 };
      const work = async (): Promise<void> => {
        for (; !run.isOver; await sleep(all.time, 1 + all.random.below(20))) {
          const client = all.connect(all.random.below(all.doors));
          const name = `${run.visits++}`;
          await history.work(new ListConnection(client), all.random, name, TRANSACTIONS_PER_VISIT);
          client.close();
        }
      };
      const working = Promise.all(Array.from({ length: CLIENTS }, work));
      working.catch(() => (run.isOver = true));
      while (faults.counts.kills < KILLS && !run.isOver) await faults.disturb();
      run.isOver = true;
      await all.until(working);
      await faults.rest();
      await all.until(history.readAll(new ListConnection(all.connect(1))));
      t.diagnostic(`${history.committed} committed; ${JSON.stringify(faults.counts)}`);
      assert.ok(history.committed > faults.counts.kills);
      assert.equal(history.anomaly(), undefined);
    });
  });
}
