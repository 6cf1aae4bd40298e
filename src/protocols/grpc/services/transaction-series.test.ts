import assert from "node:assert/strict";
import { test } from "node:test";
import { serveDatabase } from "../../../../test/support/grpc-database.ts";

test("a transaction does not write to a database that was dropped and recreated", async (t) => {
  const { database, remote } = await serveDatabase(t);
  const home = database.series("home");
  await home.createDatabase();
  const done = remote.transact(async (tx) => {
    await tx.series("home").write("cpu v=1");
    await home.query("DROP DATABASE home; CREATE DATABASE home");
  });
  await assert.rejects(done, { code: "NOT_FOUND" });
  assert.deepEqual(await home.query("SELECT v FROM cpu"), []);
});

test("the points of a transaction count as one batch for a rate limit", async (t) => {
  const { database, remote } = await serveDatabase(t);
  await database.series("home").createDatabase();
  await database.limits.set({ kind: "databases", name: "home" }, { pointsPerSecond: 1 });
  const lines = "cpu v=1\n".repeat(1000);
  const write = (): Promise<void> => {
    return remote.transact(async (tx) => {
      await tx.series("home").write(lines);
      await tx.series("home").write(lines);
    });
  };
  await write();
  await assert.rejects(write(), { code: "LIMIT_EXCEEDED" });
});

test("points of a transaction need the grant WRITE until the commit", async (t) => {
  const { database, connectAs } = await serveDatabase(t);
  const home = database.series("home");
  await home.query("CREATE DATABASE home; CREATE USER ann WITH PASSWORD 'x'");
  await home.query("GRANT WRITE ON home TO ann");
  const names = { isCommand: () => true, isCategory: () => true };
  await database.users.change("ann", ["+@transaction"], names);
  database.seriesAccess.requireCredentials();
  const ann = await connectAs("ann", "x");
  await ann.transact(async (tx) => tx.series("home").write("cpu v=1 0"));
  const revoked = ann.transact(async (tx) => {
    await tx.series("home").write("cpu v=2 0");
    await home.query("REVOKE WRITE ON home FROM ann");
  });
  await assert.rejects(revoked, { code: "PERMISSION_DENIED" });
  assert.deepEqual((await home.query("SELECT v FROM cpu"))[0]?.rows, [{ time: 0, v: 1 }]);
});
