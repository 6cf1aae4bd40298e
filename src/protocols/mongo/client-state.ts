/**
 * Saves and restores a client's state when another listener takes over its connection. See
 * suspendable-socket.ts.
 */
import type { MongoClient } from "./client.ts";

export interface SavedClientState {
  /** The name of the authenticated user, if the client has logged in. */
  readonly user?: string | undefined;
  readonly metadata: MongoClient["metadata"];
  readonly reachedAt: string;
}

export function saveClientState({
  isAuthenticated: hasProved,
  userName,
  metadata,
  connection,
}: MongoClient): SavedClientState {
  return { user: hasProved ? userName : undefined, metadata, reachedAt: connection.reachedAt };
}

/**
 * Restores a client's state, or disconnects the client if its user has since been deleted or
 * disabled.
 */
export function restoreClientState(
  client: MongoClient,
  { user, metadata }: SavedClientState,
): void {
  client.metadata = metadata;
  if (user === undefined) return;
  client.server.leader?.refresh("keys");
  const account = client.server.engine.users.find(user);
  if (account?.access.state.isOn !== true) client.end();
  else {
    client.account = account;
    client.isLoggedIn = true;
    client.isAuthenticated = true;
  }
}
