/**
 * Decides how a follower handles the commands of a connection. The follower itself answers commands
 * about the connection and the node. At the first other command, it forwards the connection to the
 * leader for good, and replays the client's settings there.
 *
 * Two kinds of clients stay on the follower: READONLY clients, which accept stale reads, and Redis
 * Cluster clients, which are redirected with MOVED.
 */
import { must } from "../../base/assert.ts";
import { hashSlotOfKey } from "../../base/crc16.ts";
import { serializableEndpoints } from "../../cluster/inter-node-stream.ts";
import type { ConnectionAddresses, LeaderConnector } from "../leader-connector.ts";
import type { RelayedConnection } from "../open-port.ts";
import { commandKeys } from "./command-keys.ts";
import type { CommandSpec, RespClient, ParsedCommand } from "./command.ts";
import type { RespRequest } from "./dispatch.ts";
import { ReplyError } from "./reply-error.ts";
import { ReplyWriter, SharedReplyBuffer } from "./reply-writer.ts";
import { findOffsetAfterReplies } from "./skip-replies.ts";

/** The commands that change connection state, and are therefore replayed on the leader. */
const replayedOnLeader = new Set(["hello", "auth", "select", "client"]);
/** Subcommands of CLUSTER that only clients of Redis Cluster send. */
const clusterMaps = new Set(["slots", "shards", "nodes"]);

/** Signals that a stale read must be forwarded to the leader. Clients never see this error. */
export const replicaCannotAnswerError = new ReplyError("TRYAGAIN This node cannot answer it now");

export class LeaderRelay {
  readonly #leader: LeaderConnector;
  /** The requests to replay, keyed by command and subcommand, in the order of their last use. */
  readonly #repeat = new Map<string, Buffer>();
  /**
   * The requests to replay up to the last SELECT. They are kept apart because SELECT depends on the
   * login before it, even if another login follows.
   */
  readonly #selection = new Map<string, Buffer>();
  #knowsCluster = false;
  /** Whether RESET has discarded the state with which the connection was resumed. */
  #wasReset = false;

  constructor(leader: LeaderConnector) {
    this.#leader = leader;
  }

  /**
   * Whether the follower answers the command itself. Throws MOVED for clients that follow
   * redirects.
   */
  runsLocally(spec: CommandSpec | undefined, args: readonly Buffer[], client: RespClient): boolean {
    if (spec === undefined) return true;
    const { hasRows, isPartial } = this.#leader;
    // Leave blocking reads to the leader. Only new requests refresh a follower's replica, so a read
    // that blocked here would never wake up.
    const isPlainRead = spec.flags.includes("readonly") && !spec.flags.includes("blocking");
    const isOld = hasRows && client.readsOld && isPlainRead;
    const isRead = isOld && (!isPartial || canReadFromReplicas(client, { spec, args }));
    const isNodeLocal = spec.runsOnFollower === true && !(isPartial && spec.name === "cluster");
    if (isRead || !client.authenticated || isNodeLocal) {
      // Refresh even for commands without data, because user accounts may have changed.
      this.#leader.refresh("keys");
      return true;
    }
    const [key] = commandKeys(spec, args);
    const { address } = this.#leader;
    if (key === undefined || address === undefined || isPartial) return false;
    if (!client.readsOld && !this.#knowsCluster) return false;
    throw new ReplyError(`MOVED ${hashSlotOfKey(key)} ${address}`);
  }

  /**
   * Whether to send only this command to the leader, and keep the connection here. This applies to
   * INFO: only the leader has the statistics of all shards, and many clients send INFO before
   * READONLY.
   */
  isForwardedAlone(spec: CommandSpec | undefined, client: RespClient): boolean {
    if (spec?.name !== "info" || !client.authenticated) return false;
    return this.#leader.isPartial && this.#leader.address !== undefined;
  }

  /** Sends one request to the leader and resolves with the reply. Rejects as connect() does. */
  async ask(ends: ConnectionAddresses, request: Buffer): Promise<Buffer> {
    const connection = await this.connect(ends);
    connection.write(request);
    return readReplies(connection, 1).finally(() => connection.destroy());
  }

  /**
   * Whether a failed request must be retried on the leader. A login is, since the user may be new.
   */
  shouldRetryOnLeader({ spec, args, failure }: RespRequest): boolean {
    if (failure === replicaCannotAnswerError) return true;
    return spec?.name === "auth" || (spec?.name === "hello" && args.length > 1);
  }

  /** Records a command that succeeded on the follower, so that its effect can be replayed. */
  recordSuccess(spec: CommandSpec | undefined, args: readonly Buffer[]): void {
    const name = spec?.name ?? "";
    const second = String(args[0]).toLowerCase();
    if (name === "cluster") this.#knowsCluster ||= clusterMaps.has(second);
    if (name === "reset") {
      for (const each of [this.#selection, this.#repeat]) each.clear();
      this.#wasReset = true;
    }
    if (!replayedOnLeader.has(name)) return;
    const key = name === "client" ? `${name} ${second} ${args.length > 2 ? args[1] : ""}` : name;
    this.#repeat.delete(key);
    this.#repeat.set(key, encodeRequest([Buffer.from(name), ...args]));
    if (name !== "select") return;
    for (const [each, request] of this.#repeat) {
      this.#selection.delete(each);
      this.#selection.set(each, request);
    }
    this.#repeat.clear();
  }

  /** Connects to the leader and replays the client's settings. Rejects with UNAVAILABLE. */
  async connect(ends: ConnectionAddresses): Promise<RelayedConnection> {
    const clientState = this.#wasReset ? undefined : ends.clientState;
    const connection = await this.#leader.connect({ ...serializableEndpoints(ends), clientState });
    const requests = [...this.#selection.values(), ...this.#repeat.values()];
    if (requests.length === 0) return connection;
    connection.write(Buffer.concat(requests));
    await readReplies(connection, requests.length);
    return connection;
  }
}

function canReadFromReplicas(client: RespClient, command: Omit<ParsedCommand, "name">): boolean {
  return client.server.staleReads?.accepts(client, command) === true;
}

const requestBuffer = new SharedReplyBuffer();

/** Encodes a command and its arguments as a RESP request. */
export function encodeRequest(words: readonly Buffer[]): Buffer {
  const writer = new ReplyWriter(requestBuffer);
  writer.array(words.length);
  for (const word of words) writer.bulk(word);
  // A connection keeps some requests, and those must not keep the writer's larger buffer alive.
  return Buffer.from(must(writer.take()));
}

/** Reads `count` replies from the connection. */
function readReplies(connection: RelayedConnection, count: number): Promise<Buffer> {
  let bytes: Buffer = Buffer.alloc(0);
  return new Promise((resolve, reject) => {
    const closed = (): void => reject(new ReplyError("TRYAGAIN The leader has changed"));
    connection.once("close", closed);
    connection.on("readable", function take() {
      for (let more = read(connection); more !== null; more = read(connection)) {
        bytes = Buffer.concat([bytes, more]);
      }
      const end = findOffsetAfterReplies(bytes, count);
      if (end === undefined) return;
      connection.off("readable", take).off("close", closed);
      if (end < bytes.length) connection.unshift(bytes.subarray(end));
      resolve(bytes.subarray(0, end));
    });
  });
}

function read(connection: RelayedConnection): Buffer | null {
  return connection.read() as Buffer | null;
}
