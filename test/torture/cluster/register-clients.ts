/**
 * Clients that access a few registers through any node, using GET, SET, SET with GET, and
 * compare-and-set with WATCH. Their history must be linearizable.
 */
import type { Redis } from "ioredis";
import type { SeededRandom } from "../../../src/ports/seeded-random.ts";
import { scenarioPause } from "../../support/scenario-pause.ts";
import { findLinearizabilityViolation } from "./register-checker.ts";
import type { RegisterOperation } from "./register-checker.ts";
import { outcomeOf } from "./visit-nodes.ts";

const keys = ["register:a", "register:b", "register:c"];
const callsOfVisitMax = 60;
const restMsMax = 12;

type Found = Pick<RegisterOperation, "saw">;

export class RegisterClients {
  readonly #histories = new Map<string, RegisterOperation[]>(keys.map((key) => [key, []]));
  #moment = 0;
  #next = 0;

  get answered(): number {
    const all = [...this.#histories.values()].flat();
    return all.filter(({ answeredAt }) => answeredAt !== Infinity).length;
  }

  /** Runs a random number of operations on a connection, stopping early if one fails. */
  async visit(redis: Redis, random: SeededRandom): Promise<void> {
    for (let calls = random.below(callsOfVisitMax); calls >= 0; calls--) {
      const key = keys[random.below(keys.length)] ?? "";
      if (!(await this.#act(redis, key, random.below(4)))) return;
      await scenarioPause(random.below(restMsMax));
    }
  }

  /** Reads the final value of every register. Returns false if a reply was lost. */
  async readAll(redis: Redis): Promise<boolean> {
    for (const key of keys) if (!(await this.#act(redis, key, 0))) return false;
    return true;
  }

  /** Describes an anomaly in the history, or returns undefined if there is none. */
  anomaly(): string | undefined {
    for (const [key, history] of this.#histories) {
      const found = findLinearizabilityViolation(history);
      if (found !== undefined) return `${key}: ${found}`;
    }
    return undefined;
  }

  /** Runs one operation of the given kind. Returns false if a reply was lost. */
  async #act(redis: Redis, key: string, kind: number): Promise<boolean> {
    const wrote = `v${this.#next++}`;
    switch (kind) {
      case 0:
        return (await this.#read(redis, key)) !== undefined;
      case 1:
        return this.#note(key, wrote, async () => {
          const outcome = await outcomeOf(redis.set(key, wrote));
          return outcome && {};
        });
      case 2:
        return this.#note(key, wrote, async () => {
          const outcome = await outcomeOf(redis.call("SET", key, wrote, "GET"));
          return outcome && { saw: outcome.reply as string | null };
        });
      default:
        return this.#change(redis, key, wrote);
    }
  }

  async #read(redis: Redis, key: string): Promise<Found | undefined> {
    let found: Found | undefined;
    await this.#note(key, undefined, async () => {
      const outcome = await outcomeOf(redis.get(key));
      found = outcome && { saw: outcome.reply as string | null };
      return found;
    });
    return found;
  }

  /** Reads the register under WATCH and writes it only if it has not changed. */
  async #change(redis: Redis, key: string, wrote: string): Promise<boolean> {
    if ((await outcomeOf(redis.watch(key))) === undefined) return false;
    const found = await this.#read(redis, key);
    if (found === undefined) return false;
    return this.#note(key, wrote, async () => {
      const sent = [redis.call("MULTI"), redis.call("SET", key, wrote), redis.call("EXEC")];
      const outcomes = await Promise.all(sent.map((each) => outcomeOf(each)));
      const last = outcomes.at(-1);
      return last && (last.reply === null ? "not done" : found);
    });
  }

  /** Records an operation in the history. `run` returns undefined if the reply was lost. */
  async #note(
    key: string,
    wrote: string | undefined,
    run: () => Promise<Found | "not done" | undefined>,
  ): Promise<boolean> {
    const sentAt = this.#moment++;
    const found = await run();
    const answeredAt = found === undefined ? Infinity : this.#moment++;
    if (found === "not done") return true;
    const name = `${key}@${sentAt}`;
    this.#histories.get(key)?.push({ name, sentAt, answeredAt, wrote, ...found });
    return found !== undefined;
  }
}
