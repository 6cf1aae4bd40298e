/**
 * Saves and restores the state of a RESP client, so that another listener can resume its
 * connection. See suspendable-socket.ts.
 */
import type { ConnectedClient } from "./client.ts";

/**
 * Returns the state to hand over, or undefined if the client has a transaction or a subscription.
 * These cannot be transferred, and only a disconnect makes the client notice their loss.
 */
export function saveClientState(client: ConnectedClient) {
  const { router, session, name, libraryName, libraryVersion, version, replyMode } = client;
  const watched = router?.watchedCount ?? session.watchedCount;
  const isInTransaction = (client.queue ?? client.transaction) !== undefined || watched > 0;
  const isListening = client.isSubscribed || client.tracking !== undefined || client.hasFeeds;
  if (isInTransaction || isListening || client.consumes.size > 0) return undefined;
  if (client.hasFailedBegin || client.server.clients.monitors.has(client)) return undefined;
  const { noEvict, noTouch, readsOld } = client;
  return {
    user: client.authenticated ? client.userName : undefined,
    namespace: session.namespaceName,
    attributes: { ...client.attributes },
    fields: { name, libraryName, libraryVersion, version, replyMode, noEvict, noTouch, readsOld },
  };
}

/** Restores the saved state. Disconnects the client if its user has been deleted since. */
export function restoreClientState(client: ConnectedClient, state: object): void {
  const { user, namespace, attributes, fields } = state as NonNullable<
    ReturnType<typeof saveClientState>
  >;
  const {
    leader,
    engine: { users },
  } = client.server;
  leader?.refresh("keys");
  const account = user === undefined ? users.default : users.find(user);
  if (account === undefined) return client.end();
  Object.assign(client, fields, { account, authenticated: user !== undefined });
  Object.assign(client.attributes, attributes);
  return client.session.enterNamespace(namespace);
}
