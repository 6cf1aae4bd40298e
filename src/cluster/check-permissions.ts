/**
 * Detects missing NATS permissions at startup. Without this check a node would report ready, and
 * fail only when it first needs a permission, such as in a takeover or when it forwards a write.
 *
 * A client cannot read its permissions, so each subject is probed with a message that has no
 * effect. The server reports a violation before it answers the next ping.
 * docs/operations/security.md lists the required permissions.
 */
import { createInbox, headers, PermissionViolationError } from "@nats-io/transport-node";
import type { NatsConnection } from "@nats-io/transport-node";
import { CronosError } from "../base/errors.ts";
import { inboxPrefixOf } from "../log/jetstream/cluster-name.ts";
import { streamNameOf, logSubjectOf } from "../log/jetstream/stream-config.ts";
import { natsVersionWarning } from "./broker-findings.ts";
import { heartbeatSubjectOf } from "./nats-peer-messaging.ts";
import type { NatsPeerMessagingOptions } from "./nats-peer-messaging.ts";

/** The payload of a probe. It is not JSON, so JetStream rejects the request. */
const invalidRequest = "permission check";
/** A placeholder name for the subjects that are probed. No real node, stream or consumer has it. */
const probeName = "~check";

export const permissionsAdvice =
  "docs/operations/security.md lists the permissions that a node needs";

/**
 * The subject for reading the account's limits (broker-storage-monitor.ts). A node works without
 * this permission.
 */
export const accountInfoSubject = "$JS.API.INFO";

interface Probe {
  readonly operation: PermissionViolationError["operation"];
  readonly subject: string;
  /**
   * Whether a denial is only a warning, because the node has a fallback or the server may allow the
   * real use.
   */
  readonly isOptional?: boolean;
}

/**
 * Checks the NATS user's permissions. Throws INVALID_ARGUMENT if a required one is missing, and
 * only warns about optional ones.
 */
export async function checkNatsPermissions(
  connection: NatsConnection,
  peerOptions: NatsPeerMessagingOptions,
  warn?: (message: string) => void,
): Promise<void> {
  const probes = [
    ...nodeProbes(peerOptions),
    ...streamProbes(peerOptions, connection.info?.version ?? ""),
  ];
  const denied = await deniedOf(connection, probes);
  if (denied.length === 0) return;
  const missing = denied.map(({ operation, subject }) => {
    const shown = subject.replace(probeName, "*").replace(/\.[0-9A-Za-z]{22}(?:\.\*)?$/, ".>");
    return `${operation === "publish" ? "publish" : "subscribe"} to ${shown}`;
  });
  const text = `The NATS user may not ${[...new Set(missing)].join(", ")}: ${permissionsAdvice}`;
  if (denied.every(({ isOptional }) => isOptional)) return warn?.(text);
  throw new CronosError("INVALID_ARGUMENT", text, { details: { missing } });
}

/**
 * Returns the probes for messages between nodes. Publishing a heartbeat is not probed, because
 * every node would receive it, and the first real heartbeat follows shortly.
 */
function nodeProbes(peerOptions: NatsPeerMessagingOptions): Probe[] {
  const heartbeatSubject = heartbeatSubjectOf(peerOptions);
  const inbox = createInbox(inboxPrefixOf(peerOptions));
  const own = [
    heartbeatSubject,
    `${heartbeatSubject}.${peerOptions.node}`,
    `${heartbeatSubject}.${peerOptions.node}.streams`,
    `${inbox}.*`,
  ];
  return [
    ...own.map((subject): Probe => ({ operation: "subscription", subject })),
    { operation: "publish", subject: `${heartbeatSubject}.${probeName}` },
    { operation: "publish", subject: `${heartbeatSubject}.${probeName}.streams` },
    // Only warn if publishing to a reply subject is denied. A NATS user with `allow_responses`
    // fails this probe, but may still reply to real requests.
    { operation: "publish", subject: `${inbox}.${probeName}`, isOptional: true },
  ];
}

/**
 * Returns the probes for JetStream. STREAM.CREATE is not probed, because it is needed only for a
 * missing stream and then fails visibly. STREAM.PURGE must never be probed: nats-server 2.15
 * empties the stream even for an invalid request.
 */
function streamProbes(peerOptions: NatsPeerMessagingOptions, version: string): Probe[] {
  const shards = [peerOptions.shard, `${peerOptions.shard}-lease`];
  const streams = shards.map((shard) => streamNameOf(shard, peerOptions));
  const log = streamNameOf(peerOptions.shard, peerOptions);
  const needed = [
    // Do not probe the permission to append on nats-server 2.9. That version would replicate the
    // probe message before rejecting it, and its stream copies diverge easily.
    ...(natsVersionWarning(version) === undefined
      ? shards.map((shard) => logSubjectOf(shard, peerOptions))
      : []),
    ...streams.map((stream) => `$JS.API.STREAM.INFO.${stream}`),
    ...streams.map((stream) => `$JS.API.STREAM.MSG.GET.${stream}`),
  ];
  const optional = [
    `$JS.API.DIRECT.GET.${log}`,
    `$JS.API.CONSUMER.CREATE.${log}`,
    `$JS.API.CONSUMER.DELETE.${log}.${probeName}`,
    `$JS.API.CONSUMER.MSG.NEXT.${log}.${probeName}`,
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
  // Send each probe with two conditions that cannot be met, so that no stream stores it.
  const unstored = headers();
  unstored.set("Nats-Expected-Stream", probeName);
  unstored.set("Nats-Expected-Last-Sequence", String(Number.MAX_SAFE_INTEGER));
  for (const { operation, subject } of probes) {
    if (operation === "subscription") connection.subscribe(subject).unsubscribe();
    else connection.publish(subject, invalidRequest, { headers: unstored });
  }
  try {
    await connection.flush();
    // Flush a second time, so that `collect` can read the permission violations that arrived during
    // the first flush.
    await connection.flush();
  } catch {
    // The connection was lost during the check. Let the node start anyway, since permission
    // violations are also logged when they occur later.
  }
  state.isDone = true;
  return probes.filter(({ operation, subject }) => violations.has(`${operation} ${subject}`));
}
