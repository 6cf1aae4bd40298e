import assert from "node:assert/strict";
import { test } from "node:test";
import { longTimeoutOptions } from "../../../test/support/cluster-deadlines.ts";
import { NatsCluster } from "../../../test/support/nats-cluster.ts";
import { NetworkLink } from "../../../test/support/network-link.ts";
import { startBroker } from "../../../test/support/one-broker.ts";
import { requireServer } from "../../../test/support/real-server.ts";
import { until } from "../../../test/support/until.ts";
import { connectNatsCluster } from "./connect-nats.ts";
import { isNatsAddress, redactNatsAddress } from "./nats-address.ts";

test("isNatsAddress() accepts a host with an optional port and user", () => {
  const cases: readonly (readonly [string, boolean])[] = [
    ["a", true],
    ["a:4222", true],
    ["nats://a:4222", true],
    ["tls://a:4222", true],
    ["nats://me:se%40cret@a:4222", true],
    ["me:@a", true],
    ["nats://token@a", true],
    ["tls://me:secret@[::1]:4222", true],
    ["[fd00::1]", true],
    ["fd00::1", false],
    ["[a", false],
    ["", false],
    ["http://a", false],
    ["a:b", false],
    ["a b", false],
    ["me@a", false],
    ["me:100%@a", false],
  ];
  for (const [text, isAddress] of cases) assert.equal(isNatsAddress(text), isAddress, text);
  assert.equal(redactNatsAddress("nats://me:secret@a:4222"), "nats://a:4222");
  assert.equal(redactNatsAddress("me:secret@a"), "a");
  assert.equal(redactNatsAddress("a:4222"), "a:4222");
});

test("connectNatsCluster() gives name and password to servers that ask for them", async (t) => {
  const program = requireServer(t, "nats-server");
  if (program === undefined) return;
  const cluster = await NatsCluster.start(program, { access: { user: "me", password: "s@cret" } });
  t.after(() => cluster.stop());
  const [first = "", ...others] = cluster.addresses;
  await assert.rejects(
    connectNatsCluster(cluster.addresses, longTimeoutOptions),
    /Authorization Violation/,
  );
  await assert.rejects(
    connectNatsCluster([`nats://me:wrong@${first}`], longTimeoutOptions),
    /Authorization/,
  );
  const connection = await connectNatsCluster(
    [...others, `nats://me:s%40cret@${first}`],
    longTimeoutOptions,
  );
  await connection.flush();
  await connection.close();
});

test("connectNatsCluster() can later use the servers that were down at its start", async (t) => {
  const program = requireServer(t, "nats-server");
  if (program === undefined) return;
  const { address } = await startBroker(t, { program });
  const port = Number(address.split(":").at(-1));
  // The client tries servers in random order, so most runs reach an unavailable one first.
  const links = await Promise.all(Array.from({ length: 20 }, () => NetworkLink.to(port)));
  t.after(() => links.forEach((link) => link.close()));
  for (const link of links) link.state = "refused";
  const servers = [address, ...links.map((link) => link.address)];
  const preference = { next: undefined as string | undefined };
  const connection = await connectNatsCluster(servers, longTimeoutOptions, preference);
  t.after(() => connection.close());
  assert.deepEqual(
    connection
      .getServers()
      .map(({ listen }) => listen)
      .sort(),
    servers.toSorted(),
  );

  for (const link of links) link.state = "open";
  preference.next = servers[1];
  await connection.reconnect();
  await until(() => connection.getServer() === servers[1]);
});
