/**
 * A workload that transfers money between accounts on several shards, using every kind of
 * transaction. It checks these invariants:
 *
 * - A reader of all accounts always sees the correct total (atomicity and isolation).
 * - Each transfer increments its own marker, which must be 1 if it was acknowledged, 0 if it was
 *   refused, and either if the connection was lost (nothing is lost or applied twice).
 * - The balances reflect exactly the transfers whose marker is 1.
 * - Of two clients that each withdraw only if the other has not, at most one does (no write skew).
 */
import assert from "node:assert/strict";
import type { SeededRandom } from "../../src/ports/seeded-random.ts";
import type { SimulatedClock } from "../../src/ports/simulated-clock.ts";
import { sleep } from "../../src/ports/sleep.ts";
import { closedReply } from "../support/pipe-client.ts";
import type { DecodedReply, PipeClient } from "../support/pipe-client.ts";

const accounts = Array.from({ length: 12 }, (_, n) => `account:${n}`);

export interface BankWorld {
  readonly random: SeededRandom;
  readonly time: SimulatedClock;
  /** The number of shards that clients can connect to. */
  readonly doors: number;
  connect(door: number): PipeClient;
  until<T>(promise: Promise<T>): Promise<T>;
}

export interface Transfer {
  readonly mark: string;
  readonly from: string;
  readonly to: string;
  readonly amount: number;
  outcome: "done" | "refused" | "unknown";
}

export class Bank {
  readonly transfers: Transfer[] = [];
  readonly counts = { audits: 0, pairs: 0 };
  isOver = false;
  readonly #all: BankWorld;
  readonly #pauseMsMax: number;

  constructor(all: BankWorld, pauseMsMax = 8) {
    this.#all = all;
    this.#pauseMsMax = pauseMsMax;
  }

  async work(): Promise<void> {
    const { random, time } = this.#all;
    let client = this.#all.connect(0);
    while (!this.isOver) {
      if (client.isClosed) client = this.#all.connect(random.below(this.#all.doors));
      const ways = [this.#queued, this.#interactive, this.#audit, this.#withdraw, this.#single];
      await ways[random.below(ways.length)]?.call(this, client);
      if (random.below(30) === 0) client.close();
      await sleep(time, 1 + random.below(this.#pauseMsMax));
    }
    client.close();
  }

  #plan(): Transfer {
    const { random } = this.#all;
    const at = random.below(accounts.length);
    const other = (at + 1 + random.below(accounts.length - 1)) % accounts.length;
    const [from = "", to = ""] = [accounts[at], accounts[other]];
    const mark = `mark:${this.transfers.length}`;
    const transfer: Transfer = { mark, from, to, amount: 1 + random.below(9), outcome: "unknown" };
    this.transfers.push(transfer);
    return transfer;
  }

  async #queued(client: PipeClient): Promise<void> {
    const transfer = this.#plan();
    const { from, to, amount, mark } = transfer;
    const writes = [`DECRBY ${from} ${amount}`, `INCRBY ${to} ${amount}`, `INCR ${mark}`];
    // The map starts on the meta shard, so this write makes that the commit-point shard.
    if (amount > 6) writes.push(`ZSET ${mark} 1`);
    const answer = (await client.pipeline("MULTI", ...writes, "EXEC")).at(-1);
    if (Array.isArray(answer)) assert.ok(!answer.some(isError), String(answer));
    transfer.outcome = outcomeOf(answer);
  }

  async #interactive(client: PipeClient): Promise<void> {
    const transfer = this.#plan();
    const { from, to, amount, mark } = transfer;
    transfer.outcome = "refused";
    const isWatching = amount % 2 === 0;
    const start = amount === 9 ? "BEGIN EXCLUSIVE" : "BEGIN";
    const read = await client.pipeline(
      isWatching ? `WATCH ${from} ${to}` : start,
      `MGET ${from} ${to}`,
    );
    const [had = 0, has = 0] = numbersOf(read[1]);
    const writes = [`SET ${from} ${had - amount}`, `SET ${to} ${has + amount}`, `INCR ${mark}`];
    const isOk =
      !read.some(isError) && (isWatching || !(await client.pipeline(...writes)).some(isError));
    if (!isOk) return void (await client.call(isWatching ? "UNWATCH" : "ROLLBACK"));
    transfer.outcome = "unknown";
    const ends = isWatching ? ["MULTI", ...writes, "EXEC"] : ["COMMIT"];
    transfer.outcome = outcomeOf((await client.pipeline(...ends)).at(-1));
  }

  /** Increments three markers in a plain pipeline, as transfers of zero. */
  async #single(client: PipeClient): Promise<void> {
    const planned = [this.#plan(), this.#plan(), this.#plan()].map((transfer) => {
      return Object.assign(transfer, { amount: 0 });
    });
    const answers = await client.pipeline(...planned.map(({ mark }) => `INCR ${mark}`));
    for (const [at, transfer] of planned.entries()) transfer.outcome = outcomeOf(answers[at]);
  }

  async #audit(client: PipeClient): Promise<void> {
    let balances = await client.call(`MGET ${accounts.join(" ")}`);
    if (this.#all.random.below(3) === 0 && (await client.call("BEGIN")) === "OK") {
      balances = await client.pipeline(...accounts.map((account) => `GET ${account}`));
      if ((await client.call("COMMIT")) !== "OK" || balances.some(isError)) return;
    }
    if (isError(balances)) return;
    assert.equal(
      numbersOf(balances).reduce((sum, each) => sum + each),
      0,
      String(balances),
    );
    this.counts.audits++;
  }

  async #withdraw(client: PipeClient): Promise<void> {
    const pair = Math.floor(this.counts.pairs++ / 3);
    const [own, other] = this.#all.random.below(2) === 0 ? ["left", "right"] : ["right", "left"];
    if ((await client.call("BEGIN")) !== "OK") return;
    const isFree = (await client.call(`GET ${other}:${pair}`)) === undefined;
    const hasSet = isFree && (await client.call(`SET ${own}:${pair} 1`)) === "OK";
    await client.call(hasSet ? "COMMIT" : "ROLLBACK");
  }
}

export function isError(answer: DecodedReply): boolean {
  return typeof answer === "string" && /^-[A-Za-z]/.test(answer);
}

export function outcomeOf(answer: DecodedReply): Transfer["outcome"] {
  if (answer === closedReply) return "unknown";
  return answer === undefined || isError(answer) ? "refused" : "done";
}

function numbersOf(answer: DecodedReply): number[] {
  return Array.isArray(answer) ? answer.map((each) => Number(each ?? 0)) : [];
}

export async function checkBalances(all: BankWorld, { transfers, counts }: Bank): Promise<void> {
  const client = all.connect(1);
  const read = async (keys: readonly string[]): Promise<number[]> => {
    const answer = await all.until(client.call(["MGET", ...keys]));
    assert.ok(Array.isArray(answer), String(answer));
    return numbersOf(answer);
  };
  const marks = await read(transfers.map(({ mark }) => mark));
  const balances = new Map(accounts.map((account) => [account, 0]));
  for (const [at, transfer] of transfers.entries()) {
    const allowed = { done: [1], refused: [0], unknown: [0, 1] }[transfer.outcome];
    const count = marks[at] ?? 0;
    assert.ok(allowed.includes(count), `${JSON.stringify(transfer)} has run ${count} times`);
    const { from, to, amount } = transfer;
    balances.set(from, (balances.get(from) ?? 0) - count * amount);
    balances.set(to, (balances.get(to) ?? 0) + count * amount);
  }
  assert.deepEqual(await read(accounts), [...balances.values()]);
  const pairs = Array.from({ length: Math.ceil(counts.pairs / 3) + 1 }, (_, pair) => pair);
  const left = await read(pairs.map((n) => `left:${n}`));
  const right = await read(pairs.map((n) => `right:${n}`));
  assert.deepEqual(
    pairs.filter((pair) => left[pair] === 1 && right[pair] === 1),
    [],
  );
}
