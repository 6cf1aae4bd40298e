/**
 * Runs random transactions over several RESP connections and records them for the checkers. They
 * use BEGIN, MULTI or single commands on lists (APPEND to a string) and registers (SET … GET). If a
 * connection is lost, its transaction's outcome is unknown until a read sees its writes.
 */
import assert from "node:assert/strict";
import { must } from "../../src/base/assert.ts";
import type { SeededRandom } from "../../src/ports/seeded-random.ts";
import { isTransientReplyError, isReplyError } from "../support/redis-errors.ts";
import { findAnomaly } from "./history-checker.ts";
import type { CommittedTransaction, TransactionStep } from "./history-checker.ts";
import { registersAsLists } from "./register-history.ts";
import type { RegisterStep, RegisterTransaction } from "./register-history.ts";

const usualLists = ["list:x", "list:y", "list:z"];
const registers = ["register:x", "register:y", "register:z"];
const stepsMax = 4;

/** The subset of the ioredis client that the workload needs. */
export interface Connection {
  call(name: string, ...args: string[]): Promise<unknown>;
}

export interface HistoryOptions {
  /** Whether connections can be lost, and with them the replies of a MULTI. */
  readonly mayEnd: boolean;
  /** Additional list keys, whose names must start with "list:". */
  readonly moreLists?: readonly string[];
}

/** A connection throws this error if the transaction ended and is known to have had no effect. */
export class NotExecutedError extends Error {}

/** An operation of a transaction; `value` is undefined for a read. */
interface PlannedOperation {
  readonly key: string;
  readonly value: string | undefined;
}

interface Attempt {
  readonly name: string;
  readonly began: number;
  readonly lists: TransactionStep[];
  readonly registers: RegisterStep[];
}

type Done = Attempt & { readonly ended?: number };

export class RandomHistory {
  readonly #committed: Done[] = [];
  #unknown: Attempt[] = [];
  /** A logical clock that advances whenever a transaction begins or is acknowledged. */
  #moment = 0;
  readonly #mayEnd: boolean;
  readonly #lists: readonly string[];

  constructor({ mayEnd, moreLists = [] }: HistoryOptions) {
    this.#lists = [...usualLists, ...moreLists];
    this.#mayEnd = mayEnd;
  }

  get committed(): number {
    return this.#committed.length;
  }

  /** Runs up to `count` transactions, and stops early if the connection is lost. */
  async work(redis: Connection, random: SeededRandom, name: string, count: number): Promise<void> {
    for (let n = 0; n < count; n++) {
      const attempt: Attempt = {
        name: `${name}.${n}`,
        began: this.#moment++,
        lists: [],
        registers: [],
      };
      const isMulti = random.below(2) === 0;
      // If the reply is lost, a register's previous value is unknown, so use only lists.
      const listsOnly = isMulti && this.#mayEnd;
      const wishes = Array.from(
        { length: 1 + random.below(stepsMax) },
        (_, k): PlannedOperation => {
          const value = random.below(2) === 0 ? undefined : `${attempt.name}.${k}`;
          const keys = listsOnly || random.below(2) === 0 ? this.#lists : registers;
          return { key: keys[random.below(keys.length)] ?? "", value };
        },
      );
      try {
        const atOnce = wishes.length === 1 && random.below(4) > 0 ? alone : multi;
        const run = isMulti ? atOnce(redis, wishes) : interactive(redis, wishes, random);
        const replies = await run;
        if (replies === undefined) continue;
        write(attempt, wishes, replies);
        this.#committed.push({ ...attempt, ended: this.#moment++ });
      } catch (error) {
        if (!(error instanceof ReplyLostError)) {
          if (isRefusal(error)) throw error;
          return;
        }
        write(attempt, wishes, error.replies);
        this.#unknown.push(attempt);
        return;
      }
    }
  }

  /** Reads all keys in a final transaction, after all others have finished. */
  async readAll(redis: Connection): Promise<void> {
    const wishes = [...this.#lists, ...registers].map((key): PlannedOperation => ({
      key,
      value: undefined,
    }));
    const attempt: Attempt = { name: "last", began: this.#moment++, lists: [], registers: [] };
    const replies = await multi(redis, wishes);
    assert.ok(replies !== undefined);
    write(attempt, wishes, replies);
    this.#committed.push({ ...attempt, ended: this.#moment++ });
  }

  /** Describes an anomaly in the history, or returns undefined if there is none. */
  anomaly(): string | undefined {
    this.#settleUnknown();
    const unknown = new Set(this.#unknown.flatMap((attempt) => valuesOf(attempt)));
    const ofLists = this.#committed.map((done): CommittedTransaction => {
      return { ...rest(done), steps: done.lists };
    });
    const ofRegisters = this.#committed.map((done): RegisterTransaction => {
      return { ...rest(done), steps: done.registers };
    });
    const chained = registersAsLists(ofRegisters);
    if (typeof chained === "string") return chained;
    const both = ofLists.map((each, at): CommittedTransaction => {
      return { ...each, steps: [...each.steps, ...(chained[at]?.steps ?? [])] };
    });
    return findAnomaly(both, unknown);
  }

  /** Marks transactions with a lost reply as committed if any of their writes was read. */
  #settleUnknown(): void {
    for (;;) {
      const seen = new Set(this.#committed.flatMap((done) => seenBy(done)));
      const found = this.#unknown.filter((each) => valuesOf(each).some((value) => seen.has(value)));
      if (found.length === 0) return;
      this.#committed.push(...found);
      this.#unknown = this.#unknown.filter((each) => !found.includes(each));
    }
  }
}

/** Reports whether the error is an error reply that a cluster failure does not explain. */
function isRefusal(error: unknown): error is Error {
  return isReplyError(error) && !isTransientReplyError(error);
}

/** The connection ended after COMMIT or EXEC was sent. */
class ReplyLostError extends Error {
  readonly replies: readonly unknown[];

  constructor(replies: readonly unknown[]) {
    super("No answer");
    this.replies = replies;
  }
}

function rest({ name, began, ended }: Done): Omit<CommittedTransaction, "steps"> {
  return { name, began, ...(ended === undefined ? {} : { ended }) };
}

function valuesOf(attempt: Attempt): readonly string[] {
  const appended = attempt.lists.flatMap((step) => (step.kind === "append" ? [step.value] : []));
  const set = attempt.registers.flatMap((step) => (step.kind === "set" ? [step.value] : []));
  return [...appended, ...set];
}

function seenBy(attempt: Attempt): readonly string[] {
  const inLists = attempt.lists.flatMap((step) => (step.kind === "read" ? step.list : []));
  const inRegisters = attempt.registers.map((step) => {
    return step.kind === "get" ? step.value : step.before;
  });
  return [...inLists, ...inRegisters.filter((value) => value !== undefined)];
}

function requestOf({ key, value }: PlannedOperation): readonly [string, ...string[]] {
  if (value === undefined) return ["GET", key];
  return key.startsWith("list:") ? ["APPEND", key, `${value},`] : ["SET", key, value, "GET"];
}

/** Records a transaction's steps. If the replies were lost, only its writes are recorded. */
function write(
  attempt: Attempt,
  wishes: readonly PlannedOperation[],
  replies: readonly unknown[],
): void {
  for (const [at, { key, value }] of wishes.entries()) {
    const reply = replies[at];
    const isKnown = at < replies.length;
    const text = typeof reply === "string" ? reply : undefined;
    if (key.startsWith("list:")) {
      if (value !== undefined) attempt.lists.push({ kind: "append", key, value });
      else if (isKnown) attempt.lists.push({ kind: "read", key, list: split(text) });
    } else if (value === undefined) {
      if (isKnown) attempt.registers.push({ kind: "get", key, value: text });
    } else {
      attempt.registers.push({ kind: "set", key, value, before: text });
    }
  }
}

function split(text: string | undefined): readonly string[] {
  return (text ?? "").split(",").filter((value) => value !== "");
}

/** Runs a BEGIN transaction and returns its replies, or undefined if it did not commit. */
async function interactive(
  redis: Connection,
  wishes: readonly PlannedOperation[],
  random: SeededRandom,
): Promise<readonly unknown[] | undefined> {
  await redis.call("BEGIN");
  const replies: unknown[] = [];
  for (const wish of wishes) {
    const [name, ...args] = requestOf(wish);
    replies.push(await redis.call(name, ...args));
  }
  if (random.below(10) === 0) {
    await redis.call("ROLLBACK");
    return undefined;
  }
  try {
    await redis.call("COMMIT");
  } catch (error) {
    if (error instanceof NotExecutedError) return undefined;
    if (!isRefusal(error)) throw new ReplyLostError(replies);
    assert.match(error.message, /^NOT_COMMITTED /);
    return undefined;
  }
  return replies;
}

async function multi(
  redis: Connection,
  wishes: readonly PlannedOperation[],
): Promise<readonly unknown[] | undefined> {
  const requests = [["MULTI"], ...wishes.map((wish) => requestOf(wish)), ["EXEC"]];
  const sent = requests.map(([name = "", ...args]) => redis.call(name, ...args));
  const answers = await Promise.allSettled(sent);
  const last = answers.at(-1);
  if (last?.status === "fulfilled") return last.value as readonly unknown[];
  return failed(last?.reason);
}

/** Runs a single command outside a transaction. */
function alone(
  redis: Connection,
  [wish]: readonly PlannedOperation[],
): Promise<readonly unknown[] | undefined> {
  return redis.call(...requestOf(must(wish))).then((reply) => [reply], failed);
}

function failed(reason: unknown): undefined {
  if (reason instanceof NotExecutedError) return undefined;
  throw isRefusal(reason) ? reason : new ReplyLostError([]);
}
