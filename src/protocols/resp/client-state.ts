/** What a RESP client keeps when another listener resumes its connection: see served-socket.ts. */
import type { ConnectedClient } from "./client.ts";

/** Undefined: it has a transaction or a subscription, whose loss only a disconnect can report. */
export function stateOf(client: ConnectedClient) {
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

/** Disconnects the client if its user was deleted meanwhile. */
export function restoreState(client: ConnectedClient, state: object): void {
  const { user, namespace, attributes, fields } = state as NonNullable<ReturnType<typeof stateOf>>;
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
