/**
 * A bank whose transfers use documents, keys and jobs. One transaction debits an account and adds a
 * job. The job's transaction credits another account and acknowledges the job. No step is
 * idempotent, so a transaction that is stored in part or twice changes the balances.
 */
import assert from "node:assert/strict";
import { defineJob } from "../../../src/index.ts";
import type { Database } from "../../../src/index.ts";
import type { Random } from "../../../src/ports/random.ts";
import { until } from "../../support/until.ts";

const ACCOUNTS = 40;
const OPENING_BALANCE = 1_000;

interface Account {
  _id: number;
  balance: number;
}

interface Transfer {
  _id: number;
  from: number;
  to: number;
  amount: number;
}

const credit = defineJob<Transfer>("credit", { retry: { attempts: 20, backoffMs: 100 } });

export class TransferBank {
  readonly #db: Database;
  readonly #random: Random;
  readonly #committed: Transfer[] = [];
  #lastId = 0;

  constructor(db: Database, random: Random) {
    this.#db = db;
    this.#random = random;
  }

  get transferCount(): number {
    return this.#committed.length;
  }

  async open(): Promise<void> {
    const accounts = this.#db.bucket<Account>("accounts");
    for (const account of openingAccounts()) await accounts.insert(account);
  }

  work(db: Database): void {
    db.jobs.work(credit, { concurrency: 4 }, async ({ _id, to, amount }, run) => {
      await db.transact(async (tx) => {
        await tx.bucket<Transfer>("pending").deleteOne({ _id });
        await tx.bucket<Account>("accounts").updateOne({ _id: to }, { $inc: { balance: amount } });
        await tx.keys().increment(`change:${to}`, BigInt(amount));
        await tx.events.ack(run.event);
      });
    });
  }

  async transfer(): Promise<void> {
    const below = (limit: number): number => Math.floor(this.#random.next() * limit);
    const from = below(ACCOUNTS);
    const amount = 1 + below(50);
    const transfer = { _id: ++this.#lastId, from, to: below(ACCOUNTS), amount };
    await this.#db.transact(async (tx) => {
      await tx.bucket<Account>("accounts").updateOne({ _id: from }, { $inc: { balance: -amount } });
      await tx.keys().increment(`change:${from}`, BigInt(-amount));
      await tx.bucket<Transfer>("pending").insert(transfer);
      await tx.jobs.add(credit, transfer);
    });
    this.#committed.push(transfer);
  }

  /** Checks that the accounts and the pending transfers add up, while transfers are running. */
  async checkTotal(): Promise<void> {
    const amounts = await this.#db.transact(async (tx) => {
      const accounts = await tx.bucket<Account>("accounts").find().toArray();
      const pending = await tx.bucket<Transfer>("pending").find().toArray();
      return [...accounts.map(({ balance }) => balance), ...pending.map(({ amount }) => amount)];
    });
    const total = amounts.reduce((sum, amount) => sum + amount);
    assert.equal(total, ACCOUNTS * OPENING_BALANCE);
  }

  /** Waits for the jobs, and checks that each committed transfer was applied exactly once. */
  async checkBalances(): Promise<void> {
    const db = this.#db;
    await until(async () => (await db.bucket("pending").count()) === 0);
    for (const { _id } of openingAccounts()) {
      let change = 0;
      for (const { from, to, amount } of this.#committed) {
        if (from === _id) change -= amount;
        if (to === _id) change += amount;
      }
      const account = await db.bucket<Account>("accounts").findOne({ _id });
      assert.deepEqual(account, { _id, balance: OPENING_BALANCE + change });
      assert.equal(Number(String((await db.keys.get(`change:${_id}`)) ?? 0)), change);
    }
  }
}

function openingAccounts(): Account[] {
  return Array.from({ length: ACCOUNTS }, (_, _id) => ({ _id, balance: OPENING_BALANCE }));
}
