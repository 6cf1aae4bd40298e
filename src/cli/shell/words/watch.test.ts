import assert from "node:assert/strict";
import { test } from "node:test";
import { shellFixture } from "../../../../test/support/shell-fixture.ts";
import { TcpRelay } from "../../../../test/support/tcp-relay.ts";

const size = { columns: 200, rows: 50 };

test("watch follows a topic, and reconnects after losing its connection", async (t) => {
  const { api, machine, server, output } = await shellFixture(t);
  await api("PUT", "topics/mail");
  const relay = await TcpRelay.to(t, new URL(server.http).host);
  const terminal = machine({ size });
  const status = terminal.run("watch", "mail", "limit", "2", "--server", relay.address);
  await terminal.waitForOutput(/press Ctrl-C to stop/);
  await output("publish mail a x");
  await terminal.waitForOutput(/fired +a\n/);
  relay.cutWhen((bytes) => bytes.includes('"lost"'));
  await output("publish mail lost x");
  await terminal.waitForOutput(/trying again\nConnected again\n/);
  await output("publish mail b x");
  assert.equal(await status, 0);
  assert.match(terminal.text, /fired +b\n$/);
});

test("watch follows a query without a gap, until SIGINT or a closed pipe", async (t) => {
  const { machine, server, output } = await shellFixture(t);
  await output(["shell", "-c", "CREATE DATABASE db"]);
  const insert = (v: number) => output(["shell", "--db", "db", "-c", `INSERT m v=${v} ${v}`]);
  const relay = await TcpRelay.to(t, new URL(server.http).host);
  const first = machine({ size });
  const second = machine({ size });
  const statuses = [first, second].map((terminal) => {
    return terminal.run(
      "watch",
      "SELECT v FROM m",
      "--db",
      "db",
      "--json",
      "--server",
      relay.address,
    );
  });
  for (const terminal of [first, second]) await terminal.waitForOutput(/press Ctrl-C to stop/);
  second.stdout.emit("error", new Error("EPIPE"));
  assert.equal(await statuses[1], 0);
  await insert(1);
  await first.waitForOutput(/"v":1\}/);
  let cuts = 0;
  relay.cutWhen((bytes) => bytes.includes(",2]") && cuts++ === 0);
  await insert(2);
  await first.waitForOutput(/Connected again\n.*"v":2\}/);
  first.emit("SIGINT");
  assert.equal(await statuses[0], 0);
});
