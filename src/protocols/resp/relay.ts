/**
 * What a node that follows does with the commands of a connection. Those about the connection and
 * the node it answers. The first other one goes to the node that leads, with all that follows: from
 * then on the connection is continued there, in the state that the client has given it.
 *
 * Two kinds of clients stay here: after READONLY, those that read what may be old; and clients of
 * Redis Cluster, which are sent to the right node with MOVED.
 */
import { keySlot } from "../../base/crc16.ts";
import { plainEnds } from "../../cluster/node-stream.ts";
import type { ConnectionEnds, LeaderRoute } from "../leader-route.ts";
import type { RelayedConnection } from "../open-port.ts";
import { keysOf } from "./command-keys.ts";
import type { CommandSpec, RespClient, SentCommand } from "./command.ts";
import type { Request } from "./dispatch.ts";
import { ReplyError } from "./reply-error.ts";
import { endOfReplies } from "./skip-replies.ts";

/** Commands about the connection and the node. */
const answeredHere = new Set(
  (
    "ping echo hello auth quit reset select client command cluster info role readonly readwrite " +
    "asking time slowlog latency"
  ).split(" "),
);
/** Those that change what later commands do: they are repeated where the connection goes on. */
const repeated = new Set(["hello", "auth", "select", "client"]);
/** Subcommands of CLUSTER that only clients of Redis Cluster send. */
const clusterMaps = new Set(["slots", "shards", "nodes"]);

/** No client gets it: its connection is passed on to the leader. */
export const notInCopy = new ReplyError("TRYAGAIN This node cannot answer it now");

export class Relay {
  readonly #leader: LeaderRoute;
  /** By command and subcommand, in the order of their last use. */
  readonly #repeat = new Map<string, Buffer>();
  /** The same up to the last SELECT, which needs its login even if another one follows. */
  readonly #selection = new Map<string, Buffer>();
  #knowsCluster = false;
  /** The state with which the connection was resumed no longer applies. */
  #wasReset = false;

  constructor(leader: LeaderRoute) {
    this.#leader = leader;
  }

  /**
   * Whether the command is answered here. Throws MOVED for clients that go to the other node by
   * themselves.
   */
  isHere(spec: CommandSpec | undefined, args: readonly Buffer[], client: RespClient): boolean {
    if (spec === undefined) return true;
    const { hasRows, isPartial } = this.#leader;
    // The copy is refreshed only by requests, so nothing would end a wait on it.
    const isPlainRead = spec.flags.includes("readonly") && !spec.flags.includes("blocking");
    const isOld = hasRows && client.readsOld && isPlainRead;
    const isRead = isOld && (!isPartial || isInCopies(client, { spec, args }));
    const isOfNode = answeredHere.has(spec.name) && !(isPartial && spec.name === "cluster");
    if (isRead || !client.authenticated || isOfNode) {
      // Users change, too.
      this.#leader.refresh(spec.group === "event" ? "all" : "keys");
      return true;
    }
    const [key] = keysOf(spec, args);
    const { address } = this.#leader;
    if (key === undefined || address === undefined || isPartial) return false;
    if (!client.readsOld && !this.#knowsCluster) return false;
    throw new ReplyError(`MOVED ${keySlot(key)} ${address}`);
  }

  /**
   * Whether the node that leads answers this command alone. Only that knows the figures of all
   * shards, and many clients ask for them before they can say READONLY.
   */
  isAsked(spec: CommandSpec | undefined, client: RespClient): boolean {
    if (spec?.name !== "info" || !client.authenticated) return false;
    return this.#leader.isPartial && this.#leader.address !== undefined;
  }

  /** Resolves with its reply. Rejects as connect() does. */
  async ask(ends: ConnectionEnds, request: Buffer): Promise<Buffer> {
    const connection = await this.connect(ends);
    connection.write(request);
    return readReplies(connection, 1).finally(() => connection.destroy());
  }

  /** Whether the other node must try what was refused here. For a login, users may be new. */
  isForLeader({ spec, args, failure }: Request): boolean {
    if (failure === notInCopy) return true;
    return spec?.name === "auth" || (spec?.name === "hello" && args.length > 1);
  }

  /** Notes a command that was answered here with success. */
  done(spec: CommandSpec | undefined, args: readonly Buffer[]): void {
    const name = spec?.name ?? "";
    const second = String(args[0]).toLowerCase();
    if (name === "cluster") this.#knowsCluster ||= clusterMaps.has(second);
    if (name === "reset") {
      for (const each of [this.#selection, this.#repeat]) each.clear();
      this.#wasReset = true;
    }
    if (!repeated.has(name)) return;
    const key = name === "client" ? `${name} ${second} ${args.length > 2 ? args[1] : ""}` : name;
    this.#repeat.delete(key);
    this.#repeat.set(key, requestOf([Buffer.from(name), ...args]));
    if (name !== "select") return;
    for (const [each, request] of this.#repeat) {
      this.#selection.delete(each);
      this.#selection.set(each, request);
    }
    this.#repeat.clear();
  }

  /** Continues the connection where the database is led. Rejects with UNAVAILABLE. */
  async connect(ends: ConnectionEnds): Promise<RelayedConnection> {
    const clientState = this.#wasReset ? undefined : ends.clientState;
    const connection = await this.#leader.connect({ ...plainEnds(ends), clientState });
    const requests = [...this.#selection.values(), ...this.#repeat.values()];
    if (requests.length === 0) return connection;
    connection.write(Buffer.concat(requests));
    await readReplies(connection, requests.length);
    return connection;
  }
}

function isInCopies(client: RespClient, command: Omit<SentCommand, "name">): boolean {
  return client.server.oldReads?.takes(client, command) === true;
}

/** A request as bytes. */
export function requestOf(words: readonly Buffer[]): Buffer {
  const parts = words.flatMap((word) => {
    return [Buffer.from(`$${word.length}\r\n`), word, Buffer.from("\r\n")];
  });
  return Buffer.concat([Buffer.from(`*${words.length}\r\n`), ...parts]);
}

/** Resolves with so many replies. */
function readReplies(connection: RelayedConnection, count: number): Promise<Buffer> {
  let bytes: Buffer = Buffer.alloc(0);
  return new Promise((resolve, reject) => {
    const closed = (): void => reject(new ReplyError("TRYAGAIN The leader has changed"));
    connection.once("close", closed);
    connection.on("readable", function take() {
      for (let more = read(connection); more !== null; more = read(connection)) {
        bytes = Buffer.concat([bytes, more]);
      }
      const end = endOfReplies(bytes, count);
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
