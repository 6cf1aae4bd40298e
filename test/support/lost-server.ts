/** Clients with two addresses, whose first server is lost at a known point of a call. */
import type { TestContext } from "node:test";
import { Client, connectivityState } from "@grpc/grpc-js";
import { must } from "../../src/base/assert.ts";
import { connect } from "../../src/client/connect.ts";
import type { RemoteDatabase } from "../../src/client/connect.ts";
import { serveFakeEvents } from "./grpc-fixture.ts";
import { TcpRelay } from "./tcp-relay.ts";
import { until } from "./until.ts";

/** The client has noticed the loss, so its next call is not sent to the first server. */
export async function lostBeforeCall(t: TestContext, next: string): Promise<RemoteDatabase> {
  const { listener, caller } = await serveFakeEvents(t);
  caller.close();
  // connect() does not show the state of its connection.
  const channels = t.mock.method(Client.prototype, "getChannel");
  const db = await connect([listener.address, next]);
  t.after(() => db.close());
  // Timers of earlier clients in this process call it too.
  const seen = channels.mock.calls.map(({ result }) => must(result));
  const channel = must(seen.findLast((each) => each.getTarget().endsWith(listener.address)));
  channels.mock.restore();
  await listener.close();
  await until(() => channel.getConnectivityState(false) !== connectivityState.READY);
  return db;
}

/** Both addresses lead to one server. The first breaks when a request with `text` has passed. */
export async function lostDuringCall(
  t: TestContext,
  address: string,
  text: string,
): Promise<RemoteDatabase> {
  const relay = await TcpRelay.to(t, address);
  relay.cutWhen((passing) => passing.includes(text));
  const db = await connect([relay.address, address]);
  t.after(() => db.close());
  return db;
}
