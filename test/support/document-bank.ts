/**
 * A bank-transfer workload over the MongoDB protocol. The accounts are in a divided bucket, and the
 * journal is on another shard.
 */
import assert from "node:assert/strict";
import { MongoClient, MongoNetworkError } from "mongodb";
import { requestShardAction } from "../../src/cli/cluster/remote-shards.ts";
import type { NodeProcess } from "./node-process.ts";

const ACCOUNTS = 12;

export class DocumentBank {
  readonly acknowledged: number[] = [];
  readonly #client: MongoClient;
  readonly #accounts;
  readonly #journal;
  readonly #unknown = new Set<number>();
  #last = 0;

  constructor(nodes: readonly NodeProcess[]) {
    this.#client = new MongoClient(`mongodb://${nodes.map((node) => node.mongoAddress).join()}`);
    const db = this.#client.db("bank");
    this.#accounts = db.collection<{ _id: number; balance: number }>("accounts");
    this.#journal = db.collection<{ _id: number; from: number; to: number }>("journal");
  }

  async create(node: NodeProcess, shard: number): Promise<void> {
    await this.#accounts.insertMany(emptyAccounts());
    await this.#accounts.createIndex({ balance: 1 });
    const division = { shardCollection: "bank.accounts", key: { _id: "hashed" } };
    await this.#client.db("admin").command(division);
    await this.#client.db("bank").createCollection("journal");
    await requestShardAction(node.url(""), "move", { namespace: "bank", bucket: "journal", shard });
  }

  /** Runs one transfer. The driver retries it in a failover, but not after every disconnect. */
  async transfer(): Promise<void> {
    const _id = ++this.#last;
    const from = _id % ACCOUNTS;
    const to = (5 * _id + 1) % ACCOUNTS;
    const done = this.#client.withSession((session) =>
      session.withTransaction(async () => {
        await this.#accounts.updateOne({ _id: from }, { $inc: { balance: -_id } }, { session });
        await this.#accounts.updateOne({ _id: to }, { $inc: { balance: _id } }, { session });
        await this.#journal.insertOne({ _id, from, to }, { session });
      }),
    );
    try {
      await done;
      this.acknowledged.push(_id);
    } catch (error) {
      if (!(error instanceof MongoNetworkError)) throw error;
      this.#unknown.add(_id);
    }
  }

  /** Asserts that each transfer was applied atomically and exactly once. */
  async audit(): Promise<void> {
    const entries = await this.#journal.find().sort({ _id: 1 }).toArray();
    const ids = entries.map(({ _id }) => _id);
    assert.deepEqual(
      ids.filter((id) => !this.#unknown.has(id)),
      this.acknowledged,
    );
    const expected = emptyAccounts();
    for (const account of expected) {
      for (const { _id, from, to } of entries) {
        account.balance += (to === account._id ? _id : 0) - (from === account._id ? _id : 0);
      }
    }
    const found = this.#accounts.find().hint({ balance: 1 }).sort({ _id: 1 });
    assert.deepEqual(await found.toArray(), expected);
  }

  close(): Promise<void> {
    return this.#client.close();
  }
}

function emptyAccounts() {
  return Array.from({ length: ACCOUNTS }, (_, _id) => ({ _id, balance: 0 }));
}
