/** What a client keeps when another listener resumes its connection: see served-socket.ts. */
import type { MongoClient } from "./client.ts";

export interface ClientState {
  /** Absent: it has not logged in. */
  readonly user?: string | undefined;
  readonly metadata: MongoClient["metadata"];
  readonly reachedAt: string;
}

export function stateOf({ hasProved, userName, metadata, connection }: MongoClient): ClientState {
  return { user: hasProved ? userName : undefined, metadata, reachedAt: connection.reachedAt };
}

/** Disconnects the client if its user was deleted or disabled meanwhile. */
export function restoreState(client: MongoClient, { user, metadata }: ClientState): void {
  client.metadata = metadata;
  if (user === undefined) return;
  client.server.leader?.refresh("keys");
  const account = client.server.engine.users.find(user);
  if (account?.access.state.isOn !== true) client.end();
  else {
    client.account = account;
    client.isLoggedIn = true;
    client.hasProved = true;
  }
}
