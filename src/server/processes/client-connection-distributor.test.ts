import assert from "node:assert/strict";
import { once } from "node:events";
import { connect } from "node:net";
import type { Socket } from "node:net";
import { test } from "node:test";
import { until } from "../../../test/support/until.ts";
import { ClientConnectionDistributor } from "./client-connection-distributor.ts";

function taker() {
  const sockets: Socket[] = [];
  return { sockets, order: (_: unknown, socket?: Socket) => void sockets.push(socket as Socket) };
}

test("a connection goes to another process if the first refuses it, ignores it or exits", async (t) => {
  const frozen = taker();
  const awake = taker();
  let takers = [frozen, awake];
  let asked = 0;
  const ports = new ClientConnectionDistributor(() => (asked++, takers));
  await ports.listen({ http: { host: "127.0.0.1", port: 0 } });
  t.after(() => ports.close());
  const clients = [0, 1, 2, 3].map(() => connect(ports.addresses.http?.port ?? 0, "127.0.0.1"));
  const closed = Promise.all(clients.map((client) => once(client.resume(), "close")));
  await until(() => asked >= clients.length);
  assert.deepEqual([frozen.sockets.length, awake.sockets.length], [1, 1]);
  takers = [awake];
  ports.offered(awake, false);
  for (let n = 0; n < 3; n++) ports.offered(awake, true);
  assert.equal(new Set(awake.sockets).size, 3);
  ports.ended(frozen);
  assert.equal(awake.sockets.at(-1), frozen.sockets[0]);
  ports.offered(awake, true);
  await closed;
});
