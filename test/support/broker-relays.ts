/** Relays between one node and the NATS servers, with which a test cuts the node off. */
import type { TestContext } from "node:test";
import type { NatsAccount } from "./nats-account.ts";
import { TcpRelay } from "./tcp-relay.ts";

export interface BrokerRelays {
  /** For --cluster. */
  readonly servers: readonly string[];
  vanish(): void;
}

export async function brokerRelays(t: TestContext, nats: NatsAccount): Promise<BrokerRelays> {
  const relays: TcpRelay[] = [];
  const servers: string[] = [];
  for (const address of nats.addresses) {
    const [user = "", place = ""] = address.split("@");
    const relay = await TcpRelay.to(t, place);
    // Otherwise the node would learn the servers' own addresses.
    relay.hide("connect_urls");
    relays.push(relay);
    servers.push(`${user}@${relay.address}`);
  }
  const vanish = (): void => {
    for (const relay of relays) relay.vanish();
  };
  return { servers, vanish };
}
