/**
 * Diagnoses faults and risky settings of a cluster's NATS servers. Each finding states its effect
 * and its remedy.
 */
import { missingStreamsMessage } from "../log/jetstream/ensure-stream.ts";
import { LOG_RETAINED_BYTES_MAX } from "../shard/flusher.ts";

/** The state of the NATS servers as one node observes it. */
export interface ObservedBrokerState {
  /** The servers, in the order of --cluster. */
  readonly servers: readonly BrokerServerStatus[];
  /**
   * The NATS streams of each shard: its log, its leader lease and, if it exists, the stream for
   * oversized records.
   */
  readonly streams: readonly StreamReplicationStatus[];
}

export interface BrokerServerStatus {
  /** The address from --cluster, without user and password. */
  readonly address: string;
  /** The information that the server reports about itself, or undefined if it is unreachable. */
  readonly says: BrokerServerInfo | undefined;
  /** The reason why the server is unreachable. */
  readonly problem?: string;
  /** Whether the server responds but cannot reach the streams that the other servers can. */
  readonly isCutOff?: boolean;
  /**
   * Whether the server has `sync_interval: always`, or undefined if the setting could not be read.
   */
  readonly syncsAlways?: boolean | undefined;
  /** Undefined if the server's settings could not be read. */
  readonly placement?: StreamPlacementRule | undefined;
}

export interface StreamPlacementRule {
  /** Whether `unique_tag` is set, which allows one copy of a stream in each zone. */
  readonly hasZones: boolean;
  /** The server's tag with that prefix. A server without one gets no copies. */
  readonly zone?: string | undefined;
}

export interface BrokerServerInfo {
  readonly name: string;
  /** The server's version, such as "2.9.10". */
  readonly version: string;
  /** The size of the largest message that the server accepts, in bytes. */
  readonly payloadBytesMax: number;
}

export interface StreamReplicationStatus {
  readonly stream: string;
  /** The number of copies that the stream should have. */
  readonly wanted: number;
  /** The stream's max_bytes, or undefined if it has no limit. */
  readonly bytesMax?: number | undefined;
  /** Whether a majority of the servers report that the stream does not exist. */
  readonly isMissing?: boolean;
  /**
   * The stream's copies, starting with that of the NATS server that leads the stream. Only that
   * server knows them, so the list is empty while the stream has no leader.
   */
  readonly copies: readonly StreamReplicaStatus[];
}

export interface StreamReplicaStatus {
  /** The name of the server that stores the copy. */
  readonly server: string;
  readonly state: "current" | "behind" | "offline";
  /**
   * The copy's last sequence number. It is known only for the leader's copy and for servers in
   * --cluster-monitor.
   */
  readonly lastSequence?: number;
}

export interface BrokerDiagnostic {
  readonly kind:
    | "old version"
    | "unsafe version"
    | "few copies"
    | "late copies"
    | "small messages"
    | "small log"
    | "server away"
    | "server cut off"
    | "no leader"
    | "streams lost"
    | "stranded copies"
    | "late sync"
    | "sync not verified";
  /** One or two sentences that state the problem, its effect and the setting that fixes it. */
  readonly text: string;
}

/** The oldest NATS version that has all features that the log uses. */
const VERSION_MIN = [2, 9];
/**
 * The oldest NATS version that is not reported as unsafe. On 2.9.10, tests with network partitions
 * lost an acknowledged write and stopped elections.
 */
const VERSION_AFTER_UNSAFE = [2, 10];
/** The oldest NATS version that can sync a record to disk before acknowledging it. */
const VERSION_SYNCS = [2, 15];
const COPIES_WANTED = 3;
/** The recommended max_payload. The log does not use larger messages. */
const PAYLOAD_WANTED = 8_000_000;

export const natsDownloadUrl = "https://github.com/nats-io/nats-server/releases";

export function diagnoseBrokers(facts: ObservedBrokerState): readonly BrokerDiagnostic[] {
  const finders = [
    streamsLost,
    oldVersion,
    unsafeVersion,
    fewCopies,
    strandedCopies,
    unreachableServers,
    serversCutOff,
    noLeader,
    laggingCopies,
    smallMessages,
    smallLog,
    lateSync,
    syncOff,
    syncNotVerified,
  ];
  const findings = finders.map((find) => find(facts));
  return findings.filter((finding) => finding !== undefined);
}

/** The number of copies that each stream gets on these servers. */
export function streamReplicaCount(servers: readonly unknown[]): number {
  return Math.min(servers.length, COPIES_WANTED);
}

/** Returns the reason why this NATS version cannot store the log, or undefined if it can. */
export function unsupportedNatsVersionReason(version: string): string | undefined {
  if (!isOlder(version, VERSION_MIN)) return undefined;
  const wanted = VERSION_MIN.join(".");
  return `nats-server ${version} is too old for the log: install ${wanted} or newer everywhere`;
}

/** Returns a warning if this NATS version works but is unsafe for production data. */
export function natsVersionWarning(version: string): string | undefined {
  if (isOlder(version, VERSION_MIN) || !isOlder(version, VERSION_AFTER_UNSAFE)) return undefined;
  return (
    `UNSAFE: nats-server ${version} can lose acknowledged writes in a network partition or a ` +
    "power cut, leave the nodes with different data, and keep them from electing a leader. " +
    `Install ${VERSION_SYNCS.join(".")} or newer from ${natsDownloadUrl}, and set ` +
    "`jetstream { sync_interval: always }`"
  );
}

function unsafeVersion({ servers }: ObservedBrokerState): BrokerDiagnostic | undefined {
  const risks = servers.map(({ says }) => says && natsVersionWarning(says.version));
  const text = risks.find((risk) => risk !== undefined);
  return text === undefined ? undefined : { kind: "unsafe version", text };
}

function oldVersion({ servers }: ObservedBrokerState): BrokerDiagnostic | undefined {
  for (const { address, says } of servers) {
    const problem = says && unsupportedNatsVersionReason(says.version);
    if (problem !== undefined) return { kind: "old version", text: `${address}: ${problem}` };
  }
  return undefined;
}

function fewCopies({ streams }: ObservedBrokerState): BrokerDiagnostic | undefined {
  const few = streams.filter(({ copies, wanted }) => {
    return copies.length > 0 && Math.min(copies.length, wanted) < COPIES_WANTED;
  });
  if (few.length === 0) return undefined;
  const counts = few.map(({ stream, copies }) => `${stream} has ${copies.length}`);
  return {
    kind: "few copies",
    text:
      `Streams need ${COPIES_WANTED} copies, but ${counts.join(", ")}: the database may stop ` +
      "when one NATS server does, and be lost with its disk. Run three servers, name all of them " +
      `in --cluster, and run \`nats stream edit NAME --replicas ${COPIES_WANTED}\` for each stream`,
  };
}

/**
 * Returns the servers that have an outdated copy of a stream and are not in --cluster. That can be
 * determined only if all listed servers respond. Copies that are behind count too, because NATS
 * does not report a killed server as offline at first.
 */
function formerServers({ servers, streams }: ObservedBrokerState): string[] {
  const names = servers.map(({ says }) => says?.name);
  if (names.includes(undefined)) return [];
  const copies = streams.flatMap((stream) => stream.copies);
  const stale = copies.filter(({ state }) => state !== "current");
  return [...new Set(stale.map(({ server }) => server))].filter((name) => !names.includes(name));
}

function strandedCopies(facts: ObservedBrokerState): BrokerDiagnostic | undefined {
  const former = formerServers(facts).join(", ");
  if (former === "") return undefined;
  return {
    kind: "stranded copies",
    text:
      `Streams have an outdated copy on NATS server ${former}, which is not in --cluster: when ` +
      "one more server stops, the database does, too. Copies do not move to a server of another " +
      'name by themselves: see "Replace a NATS server" in docs/operations/cluster.md',
  };
}

function unreachableServers(facts: ObservedBrokerState): BrokerDiagnostic | undefined {
  const { servers, streams } = facts;
  const explained = explainedServers(facts);
  const unreachable = servers.filter(({ says }) => says === undefined);
  const copies = streams.flatMap((stream) => stream.copies);
  const offline = copies.filter(({ server, state }) => {
    return state === "offline" && !explained.includes(server);
  });
  const names = unreachable.map(({ address, problem }) => `${address} (${problem ?? ""})`);
  // If every address in --cluster is reachable, list the servers whose stream copies are offline
  // instead. Those are known only by name, not by address, so combining both lists could show a
  // server twice.
  if (names.length === 0) names.push(...new Set(offline.map(({ server }) => server)));
  if (names.length === 0) return undefined;
  const advice =
    2 * unreachable.length >= servers.length
      ? "the database needs more than half of the servers. Start them. If they run, this " +
        "machine is cut off from them: ask another node"
      : "when one more stops, the database does, too. Start it, or correct its address in " +
        "--cluster";
  const text = `NATS server ${names.join(", ")} cannot be reached: ${advice}`;
  return { kind: "server away", text };
}

function serversCutOff({ servers }: ObservedBrokerState): BrokerDiagnostic | undefined {
  const addresses = servers.filter(({ isCutOff }) => isCutOff).map(({ address }) => address);
  if (addresses.length === 0) return undefined;
  return {
    kind: "server cut off",
    text:
      `NATS server ${addresses.join(", ")} runs, but is cut off from the others: when one more ` +
      "stops, the database does, too. Check its `routes` and the network between the servers",
  };
}

function streamsLost({ streams }: ObservedBrokerState): BrokerDiagnostic | undefined {
  const names = streams.filter(({ isMissing }) => isMissing).map(({ stream }) => stream);
  return names.length === 0
    ? undefined
    : { kind: "streams lost", text: missingStreamsMessage(names) };
}

function noLeader({ streams }: ObservedBrokerState): BrokerDiagnostic | undefined {
  const leaderless = streams.filter(({ copies, isMissing }) => copies.length === 0 && !isMissing);
  const names = leaderless.map(({ stream }) => stream);
  if (names.length === 0) return undefined;
  return {
    kind: "no leader",
    text:
      `The NATS servers report no leader for stream ${names.join(", ")}: writes wait or fail. An ` +
      "election takes up to 10 s, and needs more than half of the servers to reach each other. " +
      "Servers at their `max_file_store` elect none, which their logs report",
  };
}

/**
 * Returns the names of the NATS servers that are no longer in --cluster or are cut off from the
 * others. They have their own findings, so their offline stream copies need no further report.
 */
function explainedServers(facts: ObservedBrokerState): string[] {
  const cutOff = facts.servers.flatMap(({ says, isCutOff }) => (says && isCutOff ? says.name : []));
  return [...formerServers(facts), ...cutOff];
}

/** Reports working servers that lag behind. Stopped and cut-off servers have their own findings. */
function laggingCopies({ servers, streams }: ObservedBrokerState): BrokerDiagnostic | undefined {
  const working = servers.flatMap(({ says, isCutOff }) => (says && !isCutOff ? says.name : []));
  const copies = streams.flatMap((stream) => stream.copies);
  const late = copies.filter(({ server, state }) => state === "behind" && working.includes(server));
  if (late.length === 0) return undefined;
  const names = [...new Set(late.map(({ server }) => server))].join(", ");
  return {
    kind: "late copies",
    text:
      `NATS server ${names} is missing records: if another server stops, the database may stop ` +
      "too. Check its log and whether its disk is full",
  };
}

function smallMessages({ servers }: ObservedBrokerState): BrokerDiagnostic | undefined {
  const small = servers.filter(({ says }) => says && says.payloadBytesMax < PAYLOAD_WANTED);
  if (small.length === 0) return undefined;
  const bytes = Math.min(...small.map(({ says }) => says?.payloadBytesMax ?? 0));
  const addresses = small.map(({ address }) => address).join(", ");
  return {
    kind: "small messages",
    text:
      `NATS server ${addresses} takes messages of at most ${bytes} bytes: larger writes are ` +
      "split, which is slower. Set `max_payload: 8MB` on every server",
  };
}

function smallLog({ streams }: ObservedBrokerState): BrokerDiagnostic | undefined {
  const log = streams.find(({ stream, bytesMax = Infinity }) => {
    return !stream.endsWith("-lease") && bytesMax <= LOG_RETAINED_BYTES_MAX;
  });
  if (log === undefined) return undefined;
  return {
    kind: "small log",
    text:
      `Stream ${log.stream} is limited to ${log.bytesMax} bytes, so it is trimmed at half of ` +
      "that, and a missing node has to copy the rows sooner. Raise the limit with " +
      `\`nats stream edit ${log.stream} --max-bytes 2GB\``,
  };
}

function lateSync({ servers }: ObservedBrokerState): BrokerDiagnostic | undefined {
  const old = servers.find(({ says }) => {
    return (
      says && isOlder(says.version, VERSION_SYNCS) && natsVersionWarning(says.version) === undefined
    );
  });
  if (old === undefined) return undefined;
  const wanted = VERSION_SYNCS.join(".");
  return {
    kind: "late sync",
    text:
      `nats-server ${old.says?.version ?? ""} acknowledges writes before they are on its disk: ` +
      "if most servers lose their power at once, the last ones are lost. Use version " +
      `${wanted} or newer with \`jetstream { sync_interval: always }\``,
  };
}

function syncOff({ servers }: ObservedBrokerState): BrokerDiagnostic | undefined {
  const addresses = ableToSync(servers, false);
  if (addresses === "") return undefined;
  return {
    kind: "late sync",
    text:
      `NATS server ${addresses} acknowledges writes before they are on its disk: if most servers ` +
      "lose their power at once, the last minutes are lost. Set " +
      "`jetstream { sync_interval: always }` on every server",
  };
}

function syncNotVerified({ servers }: ObservedBrokerState): BrokerDiagnostic | undefined {
  const addresses = ableToSync(servers, undefined);
  if (addresses === "") return undefined;
  return {
    kind: "sync not verified",
    text:
      `\`sync_interval: always\` is not verified for NATS server ${addresses}: without it, a ` +
      "power cut loses acknowledged writes. To have it checked, name the monitoring port of each " +
      "server in --cluster-monitor",
  };
}

/**
 * Returns the addresses of the servers whose version supports syncing and whose `syncsAlways`
 * equals `known`.
 */
function ableToSync(servers: readonly BrokerServerStatus[], known: false | undefined): string {
  const able = servers.filter(({ says }) => says && !isOlder(says.version, VERSION_SYNCS));
  const chosen = able.filter(({ syncsAlways }) => syncsAlways === known);
  return chosen.map(({ address }) => address).join(", ");
}

function isOlder(version: string, than: readonly number[]): boolean {
  const parts = version.split(/[.-]/).map(Number);
  for (const [at, wanted] of than.entries()) {
    const part = parts[at] ?? 0;
    // A non-numeric part, as in a custom build, is NaN and never counts as older.
    if (part !== wanted) return part < wanted;
  }
  return false;
}
