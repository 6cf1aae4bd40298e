import assert from "node:assert/strict";
import { test } from "node:test";
import { startLimitsTestServer } from "../../../test/support/limited-server.ts";

test("enforceCommandLimits() counts each command of MULTI in the namespaces where it may run", async (t) => {
  const { engine, resp, limit } = await startLimitsTestServer(t);
  await engine.namespaces.create("team");
  await limit("namespaces/global", { requestsPerSecond: 9 });
  await limit("namespaces/team", { requestsPerSecond: 9 });
  const client = await resp();
  const uses = ["team", "none", "a..b"].flatMap((name) => [`NAMESPACE USE ${name}`, "INCR n"]);
  client.ask("MULTI", "INCR n", ...uses, "EXEC");
  assert.equal((await client.lines(16)).at(-1), ":3");
  assert.deepEqual(
    engine.limits.list().map(({ used }) => used),
    [1, 3],
  );
});

test("enforceUserConnectionLimit() rejects a connection over the limit, which then counts for no user", async (t) => {
  const { resp, limit, report } = await startLimitsTestServer(t);
  const first = await resp();
  const second = await resp();
  await first.check("ACL SETUSER ann on nopass +@all ~*", "+OK\r\n");
  await limit("users/ann", { connections: 1 });
  await first.check("AUTH ann any", "+OK\r\n");
  await first.check("AUTH ann again", "+OK\r\n");
  second.ask("HELLO 2 AUTH ann any", "SET a 1");
  for (const line of await second.lines(2)) assert.match(line, /^-BUSY Limit of user ann/);
  await limit("users/default", { connections: 5 });
  assert.equal(report("connections").used, 1, "another limit does not let it in");
  await first.check("RESET", "+RESET\r\n");
  await second.check("ACL WHOAMI", "$3\r\nann\r\n");
});
