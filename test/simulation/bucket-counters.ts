/**
 * RESP clients that atomically increment a key and all documents of a bucket, in MULTI or a script,
 * while the bucket is repeatedly divided by different shard keys.
 */
import assert from "node:assert/strict";
import { sleep } from "../../src/ports/sleep.ts";
import type { DecodedReply } from "../support/pipe-client.ts";
import type { ShardedCluster } from "../support/sharded-cluster.ts";

const DOCUMENTS = 8;
const raise = ["BUCKET.UPDATE", "counters", "{}", '{"$inc":{"n":1}}', "ALL"];
const script = `redis.call('${raise.join("','")}') return redis.call('INCR', KEYS[1])`;
const writes = [["MULTI", raise, "INCR raised", "EXEC"], [["EVAL", script, "1", "raised"]]];
const opening = ["NAMESPACE USE counted", "SESSION.ATTRIBUTE SET reply_type json"];
const read = ["MULTI", "GET raised", "BUCKET.DISTINCT counters n", "BUCKET.COUNT counters", "EXEC"];

export class BucketCounters {
  isOver = false;
  readonly counts = { done: 0, unknown: 0, divisions: 0 };
  readonly #all: ShardedCluster;

  constructor(all: ShardedCluster) {
    this.#all = all;
  }

  async create(): Promise<void> {
    const documents = Array.from({ length: DOCUMENTS }, (_, k) => JSON.stringify({ k, n: 0 }));
    const insert = ["BUCKET.INSERT", "counters", "DOCS", ...documents];
    await this.#all.connect(0).call("NAMESPACE CREATE counted");
    assert.equal(await this.#ask([insert, "SET raised 0", "BUCKET.DIVIDE counters"]), "OK");
  }

  async work(): Promise<void> {
    const { random, time } = this.#all;
    const { counts } = this;
    for (; !this.isOver; await sleep(time, 300)) {
      const kind = random.below(4);
      const write = writes[kind];
      if (write !== undefined) {
        const answer = await this.#ask(write);
        if (!isError(answer)) counts.done++;
        else if (!/othing was done/.test(String(answer))) counts.unknown++;
      } else if (kind === 2) await this.audit();
      else {
        const key = random.below(2) === 0 ? "k" : "_id";
        if ((await this.#ask([`BUCKET.DIVIDE counters ${key}`])) === "OK") counts.divisions++;
      }
    }
  }

  /** Asserts that all counters agree and returns their value, or undefined if the read failed. */
  async audit(): Promise<number | undefined> {
    const least = this.counts.done;
    const answer = await this.#ask(read);
    if (isError(answer)) return undefined;
    const raised = answer?.[0];
    assert.deepEqual(answer, [raised, [raised], String(DOCUMENTS)]);
    assert.ok(Number(raised) >= least, `${least} were acknowledged, ${raised} are there`);
    return Number(raised);
  }

  /** Runs commands in this workload's private namespace and returns the last reply. */
  async #ask(commands: readonly (string | string[])[]): Promise<DecodedReply> {
    const client = this.#all.connect(this.#all.random.below(this.#all.doors));
    try {
      const used = await client.pipeline(...opening);
      return used.find(isError) ?? (await client.pipeline(...commands)).at(-1);
    } finally {
      client.close();
    }
  }
}

function isError(answer: DecodedReply): boolean {
  return typeof answer === "string" && answer.startsWith("-");
}
