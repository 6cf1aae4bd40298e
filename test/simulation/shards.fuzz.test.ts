/**
 * Clients move money between accounts on several shards, in every way there is, while processes
 * are killed, paused and cut off and the slots are spread anew.
 *
 *   every reader of all accounts sees the whole sum                       atomic and isolated
 *   each transfer leaves a count: 1 if it was acknowledged, 0 if it was   nothing lost, nothing
 *   refused, one of them if its connection ended                          run twice
 *   the balances are those of the transfers that have left one
 *   two who each withdraw only if the other has not never both do         no write skew
 *   in the end each key is on its owner, and no lock or row of a transaction is left
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { keySlot } from "../../src/base/crc16.ts";
import { decisionKind, preparedKind, rowsOf } from "../../src/engine/shards/rows.ts";
import { closed } from "../support/pipe-client.ts";
import type { Answer, PipeClient } from "../support/pipe-client.ts";
import { SimulatedShards } from "../support/simulated-shards.ts";
import { replayable, rounds, seeds } from "../support/torture.ts";

const SHARDS = 4;
const CLIENTS = 6;
const accounts = Array.from({ length: 12 }, (_, n) => `account:${n}`);

interface Transfer {
  readonly mark: string;
  readonly from: string;
  readonly to: string;
  readonly amount: number;
  outcome: "done" | "refused" | "unknown";
}

class Bank {
  readonly transfers: Transfer[] = [];
  readonly counts = { audits: 0, kills: 0, spreads: 0, pairs: 0 };
  isOver = false;
  readonly #all: SimulatedShards;
  #spreadOf: object | undefined;
  #wanted = 2;

  constructor(all: SimulatedShards) {
    this.#all = all;
  }

  async work(): Promise<void> {
    const { random, time } = this.#all;
    let client = this.#all.connect(0);
    while (!this.isOver) {
      if (client.isClosed) client = this.#all.connect(random.below(SHARDS));
      const ways = [this.#queued, this.#interactive, this.#audit, this.#withdraw, this.#single];
      await ways[random.below(ways.length)]?.call(this, client);
      if (random.below(30) === 0) client.close();
      await new Promise<void>((resolve) => time.after(1 + random.below(8), resolve));
    }
    client.close();
  }

  /** One fault, or a change of the map. */
  async disturb(): Promise<void> {
    const all = this.#all;
    const { random, time } = all;
    const shard = random.below(SHARDS);
    const kind = random.below(6);
    if (kind <= 2) {
      all.kill(shard, kind === 0 ? "power loss" : "kill");
      this.counts.kills++;
      await time.advance(random.below(40));
      await all.until(all.open(shard));
    } else if (kind === 3) all.lives[shard]?.host.cut();
    else if (kind === 4) {
      all.lives[shard]?.clock.pause();
      await time.advance(random.below(20) === 0 ? 12_000 : random.below(100));
      all.lives[shard]?.clock.resume();
    } else if (this.#spreadOf !== all.lives[0]) this.#wanted = 1 + random.below(SHARDS);
    this.#goOnSpreading();
    await time.advance(20 + random.below(200));
  }

  #goOnSpreading(): void {
    const [life] = this.#all.lives;
    if (this.#spreadOf === life) return;
    this.#spreadOf = life;
    void this.#all
      .shards(0)
      .spreadOver(this.#wanted)
      .then(() => {
        if (this.#spreadOf === life) this.#spreadOf = undefined;
        return this.counts.spreads++;
      });
  }

  async rest(): Promise<void> {
    for (let ms = 0; this.#spreadOf !== undefined; ms += 100) {
      assert.ok(ms < 60_000, "The slots move for ever");
      await this.#all.time.advance(100);
    }
    await this.#all.time.advance(12_000);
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
    // Other data than keys lets the meta shard decide.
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

  /** Counts that are no transfers, in a pipeline. */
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

function isError(answer: Answer): boolean {
  return typeof answer === "string" && /^-[A-Za-z]/.test(answer);
}

function outcomeOf(answer: Answer): Transfer["outcome"] {
  if (answer === closed) return "unknown";
  return answer === undefined || isError(answer) ? "refused" : "done";
}

function numbersOf(answer: Answer): number[] {
  return Array.isArray(answer) ? answer.map((each) => Number(each ?? 0)) : [];
}

async function checkBooks(all: SimulatedShards, { transfers, counts }: Bank): Promise<void> {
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
  const [left, right] = [
    await read(pairs.map((n) => `left:${n}`)),
    await read(pairs.map((n) => `right:${n}`)),
  ];
  assert.deepEqual(
    pairs.filter((pair) => left[pair] === 1 && right[pair] === 1),
    [],
  );
}

async function checkShards(all: SimulatedShards): Promise<void> {
  const { map } = all.shards(0).routes;
  for (let shard = 0; shard < SHARDS; shard++) {
    const { tip } = all.engine(shard).shardParts.shard;
    assert.deepEqual([rowsOf(tip, preparedKind), rowsOf(tip, decisionKind)], [[], []]);
    assert.equal((await all.engine(shard).stats()).transactionsOpen, 0);
    const keys = (await all.until(all.connect(shard, "own").call("KEYS *"))) as string[];
    assert.equal(keys.length, all.keyCounts()[shard]);
    assert.deepEqual(
      keys.filter((key) => map.ownerOf(keySlot(Buffer.from(key))) !== shard),
      [],
    );
  }
  assert.equal(await all.until(all.connect(2).call("FLUSHALL")), "OK");
}

for (const seed of seeds(3, 100)) {
  test(`money is neither lost nor made over shards that fail, seed ${seed}`, async (t) => {
    await replayable(seed, async () => {
      const settings = { memtableBytes: 64 * 1024 };
      const plan = { count: SHARDS, spread: 2, seed, delayMsMax: 2, settings };
      const all = await SimulatedShards.start(t, plan);
      const bank = new Bank(all);
      const working = Promise.all(Array.from({ length: CLIENTS }, () => bank.work()));
      working.catch(() => (bank.isOver = true));
      while (bank.counts.kills < rounds(34, 100) && !bank.isOver) await bank.disturb();
      bank.isOver = true;
      await all.until(working);
      await bank.rest();
      await checkBooks(all, bank);
      await checkShards(all);
      const outcomes = ["done", "refused", "unknown"].map((outcome) => {
        return bank.transfers.filter((each) => each.outcome === outcome).length;
      });
      t.diagnostic(`done, refused, unknown: ${String(outcomes)}; ${JSON.stringify(bank.counts)}`);
      assert.ok(Math.min(...outcomes, bank.counts.audits, bank.counts.spreads) > 0);
    });
  });
}
