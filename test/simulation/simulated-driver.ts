/** Sends MongoDB commands to random processes of simulated shards, and retries as a driver does. */
import { mongoErrorCodes } from "../../src/mql/mql-error.ts";
import { sleep, awaitWithTimeout } from "../../src/ports/sleep.ts";
import type { BucketShards, PlainDocument } from "../support/sharded-buckets.ts";

export class SimulatedDriver {
  readonly #db: BucketShards;

  constructor(db: BucketShards) {
    this.#db = db;
  }

  /** Repeats a retryable write or a commit until its outcome is known. */
  async retried(command: PlainDocument): Promise<PlainDocument> {
    for (; ; await sleep(this.#db.all.time, 20)) {
      const answer = await this.send(command);
      const isLost = answer["code"] === mongoErrorCodes.HostUnreachable;
      if (!isLost && !String(answer["errorLabels"]).includes("RetryableWrite")) return answer;
    }
  }

  async send(command: PlainDocument): Promise<PlainDocument> {
    const { random, processes: lives, time } = this.#db.all;
    const process = random.below(3);
    const life = lives[process];
    const sent = this.#db.send(command, process);
    for (;;) {
      const answer = await awaitWithTimeout(time, 50, sent);
      if (lives[process] !== life) return { code: mongoErrorCodes.HostUnreachable };
      if (answer !== undefined) return answer;
    }
  }
}
