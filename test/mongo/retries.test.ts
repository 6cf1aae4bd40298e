/** Tests writes whose reply is lost in a crash, which the driver retries after the restart. */
import assert from "node:assert/strict";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { MongoClient } from "mongodb";
import type { Collection } from "mongodb";
import { ServerProcess } from "../support/server-process.ts";
import { TcpRelay } from "../support/tcp-relay.ts";
import { withLayout } from "../support/test-layout.ts";

interface Item {
  _id: number;
  count?: number;
  text?: string;
}

interface Fixture {
  readonly client: MongoClient;
  readonly items: Collection<Item>;
  /** Drops the next reply to `command`, kills the server, and restarts it on the same directory. */
  killAtAnswerTo(command: string): void;
  /** The number of times that the server has been killed. */
  readonly kills: () => number;
}

async function fixture(t: TestContext): Promise<Fixture> {
  const directory = await mkdtemp(join(tmpdir(), "cronosdb-retries-"));
  const start = (): Promise<ServerProcess> => {
    return ServerProcess.start(directory, ...withLayout(["--mongo-addr", "127.0.0.1:0"]));
  };
  let server = await start();
  const relay = await TcpRelay.to(t, server.ready.mongo ?? "");
  const client = new MongoClient(`mongodb://${relay.address}/?directConnection=true`, {
    // A busy machine starts a server slowly.
    serverSelectionTimeoutMS: 120_000,
  });
  t.after(async () => {
    await client.close();
    await server.stop();
    await rm(directory, { recursive: true, force: true });
  });
  const restart = async (): Promise<string> => {
    await server.stop("SIGKILL");
    server = await start();
    return server.ready.mongo ?? "";
  };
  let kills = 0;
  const killAtAnswerTo = (command: string): void => {
    let state: "waiting" | "asked" | "killed" = "waiting";
    relay.cutWhen((passing) => {
      if (state === "waiting" && passing.includes(command)) state = "asked";
      else if (state === "asked" && !/hello|isWritablePrimary/.test(passing.toString("latin1"))) {
        state = "killed";
        kills++;
        relay.moveTo(restart());
        return true;
      }
      return false;
    });
  };
  const items = client.db("shop").collection<Item>("items");
  return { client, items, killAtAnswerTo, kills: () => kills };
}

test("a write whose reply was lost in a crash is executed once", async (t) => {
  const { items, killAtAnswerTo, kills } = await fixture(t);
  await items.insertOne({ _id: 1, count: 0 });
  killAtAnswerTo("updates");
  const { matchedCount, modifiedCount } = await items.updateOne({ _id: 1 }, { $inc: { count: 1 } });
  assert.deepEqual([matchedCount, modifiedCount], [1, 1]);
  killAtAnswerTo("findAndModify");
  const found = await items.findOneAndUpdate({ _id: 1 }, { $inc: { count: 1 } });
  assert.deepEqual(found, { _id: 1, count: 1 });
  killAtAnswerTo("documents");
  assert.equal((await items.insertMany([{ _id: 2 }, { _id: 3 }])).insertedCount, 2);
  killAtAnswerTo("deletes");
  assert.equal((await items.deleteOne({ _id: { $gt: 1 } })).deletedCount, 1);
  assert.deepEqual(await items.find().toArray(), [{ _id: 1, count: 2 }, { _id: 3 }]);
  assert.equal(kills(), 4);
});

test("a transaction whose commit reply was lost is committed once", async (t) => {
  const { client, items, killAtAnswerTo, kills } = await fixture(t);
  await items.insertOne({ _id: 1, count: 0 });
  let runs = 0;
  await client.withSession((session) =>
    session.withTransaction(async () => {
      runs++;
      await items.updateOne({ _id: 1 }, { $inc: { count: 1 } }, { session });
      killAtAnswerTo("commitTransaction");
    }),
  );
  assert.deepEqual(await items.findOne(), { _id: 1, count: 1 });
  assert.deepEqual([runs, kills()], [1, 1]);
});
