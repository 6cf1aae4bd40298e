/**
 * Finds out at the start which NATS permissions a node lacks. Otherwise it reports ready, and fails
 * when it first needs one: in a takeover, or when it passes on a write.
 *
 * A client cannot read its permissions, so each subject is tried with a message that has no effect.
 * The server reports a violation before it answers the next ping. docs/operations/security.md has
 * the list.
 */
import { createInbox, headers, PermissionViolationError } from "@nats-io/transport-node";
import type { NatsConnection } from "@nats-io/transport-node";
import { CronosError } from "../base/errors.ts";
import { inboxPrefixOf } from "../log/jetstream/cluster-name.ts";
import { streamNameOf, subjectOf } from "../log/jetstream/stream-config.ts";
import { versionRisk } from "./broker-findings.ts";
import { newsSubjectOf } from "./nats-peers.ts";
import type { PeerPlace } from "./nats-peers.ts";

/** Not JSON, so JetStream rejects the requests that are tried. */
const invalidRequest = "permission check";
/** No node, stream or consumer has this name. */
const nobody = "~check";

export const permissionsAdvice =
  "docs/operations/security.md lists the permissions that a node needs";

/** The limits of the account (broker-space.ts). A node works without them. */
export const accountInfoSubject = "$JS.API.INFO";

interface Probe {
  readonly operation: PermissionViolationError["operation"];
  readonly subject: string;
  /** The node works without it, though worse, or the server may allow it in another way. */
  readonly isOptional?: boolean;
}

/** Throws INVALID_ARGUMENT if the node cannot work, and warns of other missing permissions. */
export async function checkPermissions(
  connection: NatsConnection,
  place: PeerPlace,
  warn?: (message: string) => void,
): Promise<void> {
  const probes = [...nodeProbes(place), ...streamProbes(place, connection.info?.version ?? "")];
  const denied = await deniedOf(connection, probes);
  if (denied.length === 0) return;
  const missing = denied.map(({ operation, subject }) => {
    const shown = subject.replace(nobody, "*").replace(/\.[0-9A-Za-z]{22}(?:\.\*)?$/, ".>");
    return `${operation === "publish" ? "publish" : "subscribe"} to ${shown}`;
  });
  const text = `The NATS user may not ${[...new Set(missing)].join(", ")}: ${permissionsAdvice}`;
  if (denied.every(({ isOptional }) => isOptional)) return warn?.(text);
  throw new CronosError("INVALID_ARGUMENT", text, { details: { missing } });
}

/** Publishing news is not tried, because all nodes would get it. The first real news follows. */
function nodeProbes(place: PeerPlace): Probe[] {
  const news = newsSubjectOf(place);
  const inbox = createInbox(inboxPrefixOf(place));
  const own = [news, `${news}.${place.node}`, `${news}.${place.node}.streams`, `${inbox}.*`];
  return [
    ...own.map((subject): Probe => ({ operation: "subscription", subject })),
    { operation: "publish", subject: `${news}.${nobody}` },
    { operation: "publish", subject: `${news}.${nobody}.streams` },
    // `allow_responses` permits real replies, but not this one.
    { operation: "publish", subject: `${inbox}.${nobody}`, isOptional: true },
  ];
}

/**
 * STREAM.CREATE is not tried: it is needed only for a missing stream, and fails then. STREAM.PURGE
 * must never be tried: nats-server 2.15 empties the stream even for an invalid request.
 */
function streamProbes(place: PeerPlace, version: string): Probe[] {
  const shards = [place.shard, `${place.shard}-lease`];
  const streams = shards.map((shard) => streamNameOf(shard, place));
  const log = streamNameOf(place.shard, place);
  const needed = [
    // 2.9 replicates a message before it rejects it, and its copies differ easily enough.
    ...(versionRisk(version) === undefined ? shards.map((shard) => subjectOf(shard, place)) : []),
    ...streams.map((stream) => `$JS.API.STREAM.INFO.${stream}`),
    ...streams.map((stream) => `$JS.API.STREAM.MSG.GET.${stream}`),
  ];
  const optional = [
    `$JS.API.DIRECT.GET.${log}`,
    `$JS.API.CONSUMER.CREATE.${log}`,
    `$JS.API.CONSUMER.DELETE.${log}.${nobody}`,
    `$JS.API.CONSUMER.MSG.NEXT.${log}.${nobody}`,
  ];
  return [
    ...needed.map((subject): Probe => ({ operation: "publish", subject })),
    ...optional.map((subject): Probe => ({ operation: "publish", subject, isOptional: true })),
  ];
}

async function deniedOf(connection: NatsConnection, probes: readonly Probe[]): Promise<Probe[]> {
  const violations = new Set<string>();
  const state = { isDone: false };
  const collect = async (): Promise<void> => {
    for await (const status of connection.status()) {
      if (state.isDone) return;
      if (status.type !== "error" || !(status.error instanceof PermissionViolationError)) continue;
      violations.add(`${status.error.operation} ${status.error.subject}`);
    }
  };
  void collect();
  // With either header no stream stores the message.
  const unstored = headers();
  unstored.set("Nats-Expected-Stream", nobody);
  unstored.set("Nats-Expected-Last-Sequence", String(Number.MAX_SAFE_INTEGER));
  for (const { operation, subject } of probes) {
    if (operation === "subscription") connection.subscribe(subject).unsubscribe();
    else connection.publish(subject, invalidRequest, { headers: unstored });
  }
  try {
    await connection.flush();
    // The violations have arrived; during this second round trip `collect` reads them.
    await connection.flush();
  } catch {
    // The connection was lost. That is no reason to refuse: later violations are logged.
  }
  state.isDone = true;
  return probes.filter(({ operation, subject }) => violations.has(`${operation} ${subject}`));
}
