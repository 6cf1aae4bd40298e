/** Serves an in-memory engine, whose log can be held, over gRPC to two clients. */
import type { TestContext } from "node:test";
import { connect } from "../../src/client/connect.ts";
import type { Engine } from "../../src/engine/engine.ts";
import { RealClock } from "../../src/ports/real-clock.ts";
import { listenGrpc } from "../../src/protocols/grpc/listen.ts";
import type { GrpcEngine } from "../../src/protocols/grpc/services/grpc-engine.ts";
import { memoryEngine } from "./memory-engine.ts";

export type ServedEngine = Awaited<ReturnType<typeof serveEngine>>;

export async function serveEngine(t: TestContext, served = (engine: Engine): GrpcEngine => engine) {
  const { engine, log } = await memoryEngine();
  const clock = new RealClock();
  const listener = await listenGrpc({ engine: served(engine), address: "127.0.0.1:0", clock });
  const [one, other] = [await connect(listener.address), await connect(listener.address)];
  t.after(async () => {
    log.release();
    await Promise.all([one.close(), other.close()]);
    await listener.close();
    await engine.close();
  });
  return { engine, log, one, other };
}
