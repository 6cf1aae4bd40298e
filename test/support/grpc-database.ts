/**
 * Serves an in-memory database with simulated time over gRPC, and connects a generic caller and a
 * typed client to it. Everything is closed when the test ends.
 */
import type { TestContext } from "node:test";
import { connect } from "../../src/client/connect.ts";
import type { RemoteDatabase } from "../../src/client/connect.ts";
import { open } from "../../src/engine/open/open.ts";
import { RealClock } from "../../src/ports/real-clock.ts";
import { SimulatedClock } from "../../src/ports/simulated-clock.ts";
import { listenGrpc } from "../../src/protocols/grpc/listen.ts";
import type { GrpcListenOptions } from "../../src/protocols/grpc/listen.ts";
import { GrpcCaller } from "./grpc-caller.ts";
import { openEngineWithTestLayout } from "./layout-engine.ts";
import { testLayout } from "./test-layout.ts";

async function openMemory() {
  if (testLayout === undefined) return open(":memory:");
  const clock = new SimulatedClock();
  return Object.assign((await openEngineWithTestLayout(clock)).engine, { clock });
}

export async function serveDatabase(
  t: TestContext,
  options: Partial<Pick<GrpcListenOptions, "keepalive" | "clock">> = {},
) {
  const database = await openMemory();
  const listener = await listenGrpc({
    engine: database,
    address: "127.0.0.1:0",
    clock: new RealClock(),
    ...options,
  });
  const caller = new GrpcCaller(listener.address);
  const remote = await connect(listener.address);
  t.after(async () => {
    caller.close();
    await remote.close();
    await listener.drain();
    await listener.close();
    await database.close();
  });
  /** Connects another client with the given credentials. */
  const connectAs = async (username: string, password: string): Promise<RemoteDatabase> => {
    const client = await connect(listener.address, { username, password });
    t.after(() => client.close());
    return client;
  };
  const { address } = listener;
  const { clock } = database;
  return { database, address, connectAs, caller, remote, events: remote.events, clock };
}
