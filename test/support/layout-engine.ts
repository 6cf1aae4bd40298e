/**
 * Opens an in-memory database. If test-layout.ts selects a layout, the database is shard 0 of
 * several shards in this process.
 */
import { must } from "../../src/base/assert.ts";
import type { Clock } from "../../src/ports/clock.ts";
import { RealRandom } from "../../src/ports/real-random.ts";
import { SimulatedNetwork } from "../../src/ports/simulated-network.ts";
import { ClientRegistry } from "../../src/protocols/clients.ts";
import { memoryEngine } from "./memory-engine.ts";
import { LAYOUT_SHARDS, testLayout } from "./test-layout.ts";

export async function openEngineWithTestLayout(clock: Clock) {
  if (testLayout === undefined) return { ...(await memoryEngine(clock)), routing: undefined };
  const { serveShard } = await import("../../src/server/processes/serve-shard.ts");
  (await import("./force-layout.ts")).forceLayout();
  const network = new SimulatedNetwork({ clock, random: new RealRandom(), delayMsMax: 0 });
  const all = [];
  for (let own = 0; own < LAYOUT_SHARDS; own++) {
    const { engine, log } = await memoryEngine(clock);
    const clients = new ClientRegistry(clock, engine.users);
    const resp = { nodeName: "node-1", memoryBytes: () => 0, onFault, engine, clock, clients };
    const links = { own, network: network.host(), addressOf: String, onFault };
    all.push({ engine, log, ...(await serveShard(engine, { links, resp, address: undefined })) });
  }
  const { engine, log, shards, routing } = must(all[0]);
  await shards.spreadOver(LAYOUT_SHARDS);
  const closes = all.map((each) => each.engine.close.bind(each.engine));
  engine.close = async () => void (await Promise.all(closes.map((close) => close())));
  return { engine, log, routing };
}

function onFault(fault: unknown): never {
  throw fault;
}
