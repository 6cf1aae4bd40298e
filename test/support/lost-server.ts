/** Creates clients with two server addresses, the first of which fails before or during a call. */
import type { TestContext } from "node:test";
import { Client, connectivityState } from "@grpc/grpc-js";
import { must } from "../../src/base/assert.ts";
import { connect } from "../../src/client/connect.ts";
import type { RemoteDatabase } from "../../src/client/connect.ts";
import { serveFakeEvents } from "./grpc-fixture.ts";
import { TcpRelay } from "./tcp-relay.ts";
import { until } from "./until.ts";

/** Returns a client that has already detected the loss of its first server. */
export async function connectAndLoseServer(t: TestContext, next: string): Promise<RemoteDatabase> {
  const { listener, caller } = await serveFakeEvents(t);
  caller.close();
  // connect() does not expose the connection state, so spy on the gRPC channel.
  const channels = t.mock.method(Client.prototype, "getChannel");
  const db = await connect([listener.address, next]);
  t.after(() => db.close());
  // Timers of earlier clients also call getChannel(), so pick the channel by its address.
  const seen = channels.mock.calls.map(({ result }) => must(result));
  const channel = must(seen.findLast((each) => each.getTarget().endsWith(listener.address)));
  channels.mock.restore();
  await listener.close();
  await until(() => channel.getConnectivityState(false) !== connectivityState.READY);
  return db;
}

/**
 * Returns a client with two routes to the same server. The first route breaks right after it has
 * forwarded a request that contains `text`.
 */
export async function connectAndLoseReply(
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
