import assert from "node:assert/strict";
import { test } from "node:test";
import { startInProcessServer } from "../../../test/support/in-process-server.ts";
import { redisDatabaseNumber, openCronosRespClient, openRedis } from "./redis-connections.ts";

test("redisDatabaseNumber() prefers the flag to the URL", () => {
  const found = [
    redisDatabaseNumber("dump.rdb"),
    redisDatabaseNumber("redis://a/3"),
    redisDatabaseNumber("redis://a/3", "4"),
  ];
  assert.deepEqual(found, [0, 3, 4]);
  assert.throws(() => redisDatabaseNumber("redis://a/x"), /Invalid database x: expected a number/);
  assert.throws(() => redisDatabaseNumber("a", "-1"), /Invalid --db -1: expected a number/);
});

test("connections use the credentials from the URL or flags, and never print a password", async (t) => {
  const { resp, http } = await startInProcessServer(t, { requirepass: "p@ss" });
  const server = http.replace("//", "//default:p%40ss@");
  const links = [
    await openRedis(`redis://:p%40ss@${resp}`),
    await openCronosRespClient({ server, resp }, { createsNamespace: false }),
    await openCronosRespClient(
      { resp, password: "p@ss", namespace: "new" },
      { createsNamespace: true },
    ),
  ];
  for (const link of links) {
    assert.equal(await link.request(["DBSIZE"]), 0);
    link.close();
  }
  await assert.rejects(openRedis(`redis://:wrong@${resp}`), /answers WRONGPASS/);
  await assert.rejects(openRedis("http://ann:secret@a"), /Invalid url http:\/\/a: expected redis/);
});
