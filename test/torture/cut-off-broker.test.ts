/** This test is in the long tier because it waits for elections among real NATS servers. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { must } from "../../src/base/assert.ts";
import { connectNode } from "../../src/cluster/connect-node.ts";
import { NatsCluster } from "../support/nats-cluster.ts";
import { NetworkLink } from "../support/network-link.ts";
import { requireServer } from "../support/real-server.ts";
import { until } from "../support/until.ts";

test("a node switches away from its local NATS server when that server is isolated", async (t) => {
  const program = requireServer(t, "nats-server");
  if (program === undefined) return;
  const nowhere = await NetworkLink.to(0);
  nowhere.state = "refused";
  const links: { readonly from: string; readonly link: NetworkLink }[] = [];
  const route = async (from: string, to: string, address: string): Promise<string> => {
    if (from > to) return nowhere.address;
    const link = await NetworkLink.to(Number(address.split(":").at(-1)));
    links.push({ from, link });
    return link.address;
  };
  const between = { route, advertised: nowhere.address };
  const nats = await NatsCluster.start(program, { between });
  const servers = nats.addresses;
  const localServer = must(servers[0]);
  const warnings: string[] = [];
  const place = { servers, localServer, shard: "0", node: "n1" };
  const connecting = connectNode(place, (message) => warnings.push(message));
  t.after(async () => {
    await connecting.then(
      (connection) => connection.close(),
      () => undefined,
    );
    await nats.stop();
    for (const link of [nowhere, ...links.map((each) => each.link)]) link.close();
  });
  const { leases } = await connecting;

  for (const { from, link } of links) if (from === "n1") link.state = "refused";
  const startMs = performance.now();
  const explain = (): string => warnings.join("\n");
  const isStored = async (): Promise<boolean> => {
    await leases.publish(1, 0, Buffer.from("{}"));
    return leases.state().then(
      ({ lastSequence }) => lastSequence === 1,
      () => false,
    );
  };
  await until(isStored, { explain });
  t.diagnostic(`stored after ${Math.round(performance.now() - startMs)} ms`);
  assert.match(explain(), new RegExp(`NATS server ${localServer} cannot reach the streams`));
});
