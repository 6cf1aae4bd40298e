/** Registers an idle stub connection in a server's list of clients. */
import type { Client, ClientRegistry } from "../../src/protocols/clients.ts";

export function fakeClient(clients: ClientRegistry, changes: Partial<Client>): Client {
  const client: Client = {
    id: clients.nextId(),
    protocol: "http",
    remoteAddress: "127.0.0.1:1",
    localAddress: "127.0.0.1:2",
    ageMs: 2_500,
    userName: "bob",
    isSubscribed: false,
    isWaiting: false,
    transaction: undefined,
    consumes: [],
    facts: { cmd: "GET:/query" },
    isBlocked: (isHeld) => isHeld,
    end: () => {},
    userChanged: () => {},
    ...changes,
  };
  clients.add(client);
  return client;
}
