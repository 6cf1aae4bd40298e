import assert from "node:assert/strict";
import { test } from "node:test";
import { shellFixture } from "../../../test/support/shell-fixture.ts";
import { TcpRelay } from "../../../test/support/tcp-relay.ts";

test("subcommands exit with 0 on success, 1 on failure, 2 on a usage error and 3 without a connection", async (t) => {
  const { cronosdb, server } = await shellFixture(t, { requirepass: "secret" });
  const env = { CRONOS_PASSWORD: "secret" };
  const told = async (line: string): Promise<string> => {
    const { status, stderr } = await cronosdb(line, { env });
    return `${status} ${stderr.trimEnd()}`;
  };
  assert.equal(await told("publish emails a x"), "0 ");
  assert.equal(
    await told("dead emials"),
    "1 cronosdb: Topic emials does not exist: did you mean emails?",
  );
  assert.equal(await told("topics --password=x"), "2 cronosdb: Unknown flag --password");
  assert.match(await told("publish news hi"), /^2 cronosdb: PAYLOAD is missing.*PUBLISH in/);
  assert.match(await told("find state tired"), /^2 cronosdb: Invalid .*"tired": expected one of/);
  const stranger = await cronosdb("topics");
  assert.deepEqual([stranger.status, /set CRONOS_PASSWORD/.test(stranger.stderr)], [1, true]);
  const relay = await TcpRelay.to(t, new URL(server.http).host);
  relay.cutWhen(() => true);
  assert.match(
    await told(`topics --server a:b@${relay.address}`),
    /^3 cronosdb: No answer from 127/,
  );
});
