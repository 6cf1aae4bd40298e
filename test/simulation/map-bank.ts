/**
 * A variant of bank.ts that moves money between the entries of several ordered maps and a key. It
 * also checks these invariants:
 *
 * - Each transfer stores a versionstamp that is greater than all stamps acknowledged earlier in the
 *   same map, and COMMIT returns that stamp.
 * - Of two clients that each take a seat only if a range is empty, at most one does (no phantoms).
 */
import assert from "node:assert/strict";
import { must } from "../../src/base/assert.ts";
import { sleep } from "../../src/ports/sleep.ts";
import type { DecodedReply, PipeClient } from "../support/pipe-client.ts";
import { mapNamespaces, versionstampCommand } from "../support/sharded-maps.ts";
import { isError, outcomeOf } from "./bank.ts";
import type { BankWorld, Transfer } from "./bank.ts";

const spaces = [...mapNamespaces, "global"];
const accounts = spaces.flatMap((space) => [`${space} own:1`, `${space} own:2`]);
const everyBalance = [
  ...spaces.flatMap((space) => [use(space), "ZGETRANGE own: own;"]),
  "GET cash",
];

interface Stamped extends Transfer {
  /** The logical times at which the transfer began and was acknowledged. */
  readonly began: number;
  ended?: number;
  returned?: DecodedReply;
}

export class MapBank {
  readonly transfers: Stamped[] = [];
  readonly counts = { audits: 0, seats: 0 };
  isOver = false;
  readonly #all: BankWorld;
  readonly #pauseMsMax: number;
  #moment = 0;

  constructor(all: BankWorld, pauseMsMax = 8) {
    this.#all = all;
    this.#pauseMsMax = pauseMsMax;
  }

  async work(): Promise<void> {
    const { random, time } = this.#all;
    let client = this.#all.connect(0);
    while (!this.isOver) {
      if (client.isClosed) client = this.#all.connect(random.below(this.#all.doors));
      const ways = [this.#queued, this.#interactive, this.#audit, this.#takeSeat, this.#single];
      await ways[random.below(ways.length)]?.call(this, client);
      await sleep(time, 1 + random.below(this.#pauseMsMax));
    }
    client.close();
  }

  #plan(amount: number): Stamped {
    const { random } = this.#all;
    const [from, to] = [0, 1].map(() => must(accounts[random.below(accounts.length)]));
    const mark = `stamp:${this.transfers.length}`;
    const about = { mark, from: must(from), to: must(to), amount, began: this.#moment++ };
    this.transfers.push({ ...about, outcome: "unknown" });
    return must(this.transfers.at(-1));
  }

  #ended(transfer: Stamped, answer: DecodedReply): void {
    transfer.outcome = outcomeOf(answer);
    if (transfer.outcome === "done") transfer.ended = this.#moment++;
  }

  async #queued(client: PipeClient): Promise<void> {
    const transfer = this.#plan(1 + this.#all.random.below(9));
    const answer = (await client.pipeline("MULTI", ...writesOf(transfer), "EXEC")).at(-1);
    if (Array.isArray(answer)) assert.ok(!answer.some(isError), String(answer));
    this.#ended(transfer, answer);
  }

  async #interactive(client: PipeClient): Promise<void> {
    const transfer = this.#plan(1 + this.#all.random.below(9));
    transfer.outcome = "refused";
    if ((await client.call(transfer.amount === 9 ? "BEGIN EXCLUSIVE" : "BEGIN")) !== "OK") return;
    const answers = await client.pipeline(...writesOf(transfer));
    if (answers.some(isError)) return void (await client.call("ROLLBACK"));
    const token = transfer.amount % 2 === 0 ? ` TOKEN ${transfer.mark}` : "";
    transfer.returned = await client.call(`COMMIT${token} RETURNING versionstamp`);
    this.#ended(transfer, transfer.returned);
  }

  async #single(client: PipeClient): Promise<void> {
    const transfer = this.#plan(0);
    transfer.outcome = "refused";
    if ((await client.call(use(transfer.from))) !== "OK") return;
    this.#ended(transfer, await client.call(versionstampCommand(transfer.mark)));
  }

  async #audit(client: PipeClient): Promise<void> {
    let answers: DecodedReply;
    if (this.#all.random.below(2) === 0) {
      answers = (await client.pipeline("MULTI", ...everyBalance, "EXEC")).at(-1);
    } else if ((await client.call("BEGIN")) === "OK") {
      answers = await client.pipeline(...everyBalance);
      if ((await client.call("COMMIT")) !== "OK" || answers.some(isError)) return;
    }
    if (!Array.isArray(answers)) return;
    const sum = [...balancesIn(answers).values()].reduce((total, each) => total + each);
    assert.equal(sum, 0, JSON.stringify(answers));
    this.counts.audits++;
  }

  async #takeSeat(client: PipeClient): Promise<void> {
    const number = this.counts.seats++;
    const row = Math.floor(number / 3);
    const [own, other] = this.#all.random.below(2) === 0 ? ["m1", "m3"] : ["m3", "m1"];
    const look = `ZGETRANGE seat:${row}: seat:${row};`;
    if ((await client.call("BEGIN")) !== "OK") return;
    const found = await client.pipeline(use(other), look, use(own), look);
    const isFree = JSON.stringify(found) === '["OK",[],"OK",[]]';
    const hasTaken = isFree && (await client.call(`ZSET seat:${row}:${number} 1`)) === "OK";
    await client.call(hasTaken ? "COMMIT" : "ROLLBACK");
  }
}

/** Returns the command that selects a namespace, or the namespace of an account. */
function use(place: string): string {
  return `NAMESPACE USE ${place.split(" ")[0]}`;
}

/** Returns the commands of a transfer. A fee of 1 is deducted and added to the key "cash". */
function writesOf({ from, to, amount, mark }: Transfer): (string | string[])[] {
  const add = (account: string, by: number) => `ZINC.I64 ${account.split(" ")[1]} ${by}`;
  const take = [use(from), add(from, -amount), versionstampCommand(mark)];
  return [...take, use(to), add(to, amount - 1), use("global"), "INCR cash"];
}

function pairsIn(answer: DecodedReply): (readonly [string, string])[] {
  assert.ok(Array.isArray(answer), String(answer));
  return answer as (readonly [string, string])[];
}

/** Parses the replies to `everyBalance` into the balance of each account. */
function balancesIn(answers: readonly DecodedReply[]): Map<string, number> {
  const balances = new Map(accounts.map((account) => [account, 0]));
  for (const [at, space] of spaces.entries()) {
    for (const [key, value] of pairsIn(answers[2 * at + 1])) {
      balances.set(`${space} ${key}`, Number(Buffer.from(value, "latin1").readBigInt64LE()));
    }
  }
  return balances.set("cash", Number(answers.at(-1) ?? 0));
}

export async function checkMapBalances(all: BankWorld, { transfers }: MapBank): Promise<void> {
  const client = all.connect(1);
  const read = async (space: string, prefix: string) => {
    const range = `ZGETRANGE ${prefix}: ${prefix}; LIMIT 1000000`;
    return pairsIn((await all.until(client.pipeline(use(space), range)))[1]);
  };
  const balances = new Map([...accounts, "cash"].map((account) => [account, 0]));
  const add = (account: string, by: number) =>
    balances.set(account, must(balances.get(account)) + by);
  for (const space of spaces) {
    const stamps = new Map(await read(space, "stamp"));
    const own = transfers.filter(({ from }) => from.startsWith(`${space} `));
    checkStamps(own, stamps);
    for (const { mark, from, to, amount } of own) {
      if (amount === 0 || !stamps.has(mark)) continue;
      add(from, -amount);
      add(to, amount - 1);
      add("cash", 1);
    }
  }
  assert.deepEqual(balancesIn(await all.until(client.pipeline(...everyBalance))), balances);
  const seats = [...(await read("m1", "seat")), ...(await read("m3", "seat"))];
  const rows = seats.map(([key]) => key.split(":")[1]);
  assert.ok(rows.length > 0);
  assert.deepEqual(rows, [...new Set(rows)]);
}

/** Checks the versionstamps of one map's transfers against their outcomes and real-time order. */
function checkStamps(transfers: readonly Stamped[], stamps: ReadonlyMap<string, string>): void {
  const answered = transfers.filter(({ ended }) => ended !== undefined);
  answered.sort((a, b) => must(b.ended) - must(a.ended));
  let greatest = "";
  for (const transfer of transfers) {
    const { mark, outcome, began, returned } = transfer;
    while ((answered.at(-1)?.ended ?? Infinity) < began) {
      const before = stamps.get(must(answered.pop()).mark) ?? "";
      if (before > greatest) greatest = before;
    }
    const stamp = stamps.get(mark);
    const told = JSON.stringify(transfer);
    if (outcome !== "unknown") assert.equal(stamp !== undefined, outcome === "done", told);
    if (outcome === "done") assert.equal(returned ?? stamp, stamp, told);
    assert.ok(stamp === undefined || stamp > greatest, `${told} has an old stamp`);
  }
}
