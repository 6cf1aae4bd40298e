/** TCP relays between one node and the NATS servers, so that a test can isolate the node. */
import type { TestContext } from "node:test";
import type { NatsAccount } from "./nats-account.ts";
import { TcpRelay } from "./tcp-relay.ts";

export interface BrokerRelays {
  /** The addresses to pass to --cluster. */
  readonly servers: readonly string[];
  blackhole(): void;
}

export async function brokerRelays(t: TestContext, nats: NatsAccount): Promise<BrokerRelays> {
  const relays: TcpRelay[] = [];
  const servers: string[] = [];
  for (const address of nats.addresses) {
    const [user = "", place = ""] = address.split("@");
    const relay = await TcpRelay.to(t, place);
    // The node must not discover the real addresses of the servers and bypass the relays.
    relay.hide("connect_urls");
    relays.push(relay);
    servers.push(`${user}@${relay.address}`);
  }
  const vanish = (): void => {
    for (const relay of relays) relay.blackhole();
  };
  return { servers, blackhole: vanish };
}
