import assert from "node:assert/strict";
import { test } from "node:test";
import { startLeaderAndFollower } from "../../../test/support/following-server.ts";
import { until } from "../../../test/support/until.ts";
import { CronosError } from "../../base/errors.ts";
import { MessageAllowance } from "../message-allowance.ts";
import type { RelayedConnection } from "../open-port.ts";

test("a connection is forwarded to the leader with its settings", async (t) => {
  const { connect, led, old } = await startLeaderAndFollower(t);
  const names = { isCommand: () => true, isCategory: () => true };
  for (const { users } of [led, old]) {
    await users.change("ann", ["on", ">secret", "~*", "+@all", "-echo"], names);
  }
  const client = await connect();
  client.ask("CLIENT SETNAME first", "AUTH ann secret", "HELLO 3");
  await client.match(/\$7\r\nmodules\r\n\*0\r\n$/);
  client.ask("CLIENT SETNAME second", "PING");
  await client.expect("+OK\r\n+PONG\r\n");
  // Pipelined commands stay in order.
  const value = "x".repeat(100_000);
  client.ask(["SET", "k", value], "CLIENT GETNAME", "ACL WHOAMI", "GET none", "STRLEN k");
  await client.expect("+OK\r\n$6\r\nsecond\r\n$3\r\nann\r\n_\r\n:100000\r\n");
  assert.equal((await led.keys.get("k"))?.length, value.length);
  assert.equal(await old.keys.get("k"), undefined);
  client.ask("QUIT");
  await client.expect("+OK\r\n");
  await client.expectEnd();
});

test("a login that fails on a follower is retried on the leader", async (t) => {
  const { connect, led, old } = await startLeaderAndFollower(t);
  const names = { isCommand: () => true, isCategory: () => true };
  await led.users.change("new", ["on", ">secret", "~*", "+@all"], names);
  await old.users.change("bob", ["on", ">old", "~*", "+@all"], names);
  await led.users.change("bob", ["on", ">other", "~*", "+@all"], names);
  const client = await connect();
  client.ask("AUTH new secret", "ACL WHOAMI", "AUTH bob old", "AUTH bob other", "PING");
  await client.expect("+OK\r\n$3\r\nnew\r\n");
  assert.match(await client.line(), /^-WRONGPASS/);
  await client.expect("+OK\r\n+PONG\r\n");
});

test("CLIENT TRACKING continues on the leader, unless it depends on the follower", async (t) => {
  const { connect, led } = await startLeaderAndFollower(t);
  const client = await connect();
  client.ask("CLIENT ID", "HELLO 3", "READONLY", "CLIENT TRACKING ON", "READWRITE");
  client.ask("CLIENT TRACKING ON REDIRECT 1", "CLIENT TRACKING ON", "READONLY", "GET k");
  await client.match(/^:1\r\n[^]*-ERR CLIENT [^]*-ERR REDIRECT [^]*-ERR CLIENT [^]*_\r\n$/);
  await led.keys.set("k", "new");
  await client.expect(">2\r\n$10\r\ninvalidate\r\n*1\r\n$1\r\nk\r\n");
});

test("READONLY reads the follower's data, and a missing leader is reported as an error", async (t) => {
  const { connect, old, state, loseLeader } = await startLeaderAndFollower(t);
  await old.keys.set("k", "old");
  const reading = await connect();
  const moved = await connect();
  await moved.check("GET k", "$-1\r\n");
  reading.ask("READONLY", "GET k", "ROLE");
  await reading.match(/^\+OK\r\n\$3\r\nold\r\n/);
  assert.ok(state.refreshed > 0);
  await loseLeader();
  await moved.expectEnd();
  const other = await connect();
  other.ask("GET k", "PING");
  await other.expect("-TRYAGAIN No node leads\r\n+PONG\r\n");
  state.leads = true;
  await other.check("GET k", "$-1\r\n");
  await reading.check("GET k", "$3\r\nold\r\n");
});

test("SELECT on a follower holds for stale reads and at the leader", async (t) => {
  const { connect, led, old } = await startLeaderAndFollower(t);
  const names = { isCommand: () => true, isCategory: () => true };
  for (const { users } of [led, old]) await users.change("default", [">secret"], names);
  await old.namespace("global..db2").keys.set("k", "old");
  await led.namespace("global..db2").keys.set("k", "new");
  const client = await connect();
  client.ask("AUTH secret", "SELECT 2", "AUTH secret", "READONLY", "GET k", "READWRITE", "GET k");
  await client.expect(`${"+OK\r\n".repeat(4)}$3\r\nold\r\n+OK\r\n$3\r\nnew\r\n`);
});

test("a transaction whose first command cannot reach the leader ends its connection", async (t) => {
  const { connect, loseLeader } = await startLeaderAndFollower(t);
  await loseLeader();
  for (const first of ["MULTI", "BEGIN"]) {
    const client = await connect();
    client.ask(first, "SET k 1");
    await client.expect("-TRYAGAIN No node leads\r\n");
    await client.expectEnd();
  }
});

test("a stale read of events waits for a long refresh, and gets its error", async (t) => {
  const { connect, old, state } = await startLeaderAndFollower(t);
  state.refreshEvents = async () => {
    await old.events.publish({ id: "a", topic: "fresh", payload: "x", in: 3_600_000 });
  };
  const client = await connect();
  client.ask("READONLY", "EVENT.GET fresh a", "PING");
  await client.match(/^\+OK\r\n\*[^]*fresh[^]*\+PONG\r\n$/);
  state.refreshEvents = () => Promise.reject(new CronosError("CORRUPTION", "A row is damaged"));
  client.ask("EVENT.GET fresh a", "PING");
  await client.match(/^-[^\r]*A row is damaged\r\n\+PONG\r\n$/);
});

test("a large request counts in the follower's allowance until it is sent", async (t) => {
  const { connect, state } = await startLeaderAndFollower(t);
  const begun = t.mock.method(MessageAllowance.prototype, "begin").mock;
  const toLeader = new Promise<RelayedConnection>((resolve) => {
    state.onConnection = (connection) => {
      connection.cork();
      resolve(connection);
    };
  });
  const client = await connect();
  client.ask(["SET", "k", "x".repeat(1_000_000)]);
  const connection = await toLeader;
  await until(() => connection.writableLength > 0);
  const allowance = begun.calls[0]?.this as MessageAllowance;
  const unsentBytes = allowance.bytes;
  connection.uncork();
  await client.expect("+OK\r\n");
  assert.deepEqual([unsentBytes > 0, allowance.bytes], [true, 0]);
});
