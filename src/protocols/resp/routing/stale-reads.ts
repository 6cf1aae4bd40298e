/**
 * Serves READONLY clients in a sharded cluster. A read of the keys or the ordered map of one shard
 * uses this node's replica of that shard. Cross-shard reads go to the leaders, because they must
 * see transactions atomically.
 */
import { must } from "../../../base/assert.ts";
import { hashSlotOfKey } from "../../../base/crc16.ts";
import type { ShardRpcClient } from "../../../cluster/shard-link-manager.ts";
import type { NodeStaleReadRouter } from "../../../sharding/copies/node-stale-read-router.ts";
import { ConnectedClient } from "../client.ts";
import type {
  ClientConnection,
  CommandWithStats,
  StaleReadHandler,
  RespClient,
  ParsedCommand,
} from "../command.ts";
import { replicaCannotAnswerError } from "../relay.ts";
import { ReplyError } from "../reply-error.ts";
import type { ReplyWriter } from "../reply-writer.ts";
import { RespServerState } from "../resp-server.ts";
import type { RespServerOptions } from "../resp-server.ts";
import { runCommand } from "../run-command.ts";
import { isWriteCommand, keyArguments, routeOfCommand } from "./command-routes.ts";
import { findFirstErrorReply } from "./read-reply.ts";
import {
  captureForwardedClientState,
  applyForwardedClientState,
  encodeErrorReply,
  captureReply,
} from "./run-locally.ts";
import type { ForwardedClientState } from "./run-locally.ts";

/** A stub connection. The read commands that run on a replica never use it. */
const noConnection: ClientConnection = {
  waitingBytes: { input: 0, output: 0 },
  isBlocked: () => false,
  push: () => {},
  whenSent: () => {},
  closeAfterReplies: () => {},
  destroy: () => {},
};

interface Calls {
  read(
    version: number,
    context: ForwardedClientState,
    name: Buffer,
    args: readonly Buffer[],
  ): Buffer;
}

export class ReplicaReadHandler implements StaleReadHandler {
  readonly #replicas: NodeStaleReadRouter;
  readonly #refresh: () => void;
  readonly #service: ShardRpcClient<Calls>;

  /**
   * Must be called before the replicas start. `refresh` updates this process's view of the keys.
   */
  constructor(copies: NodeStaleReadRouter, options: RespServerOptions, refresh: () => void) {
    const { engine, table, clock } = options;
    this.#replicas = copies;
    this.#refresh = refresh;
    const server = new RespServerState({ ...options, limits: undefined, routing: undefined });
    const about = { id: 0, remoteAddress: "", localAddress: "", connectedAt: clock.now() };
    const parts = { ...about, connection: noConnection, encoder: server.encoder };
    const openReader = () =>
      new ConnectedClient(server, { ...parts, session: engine.openSession() });
    let reader = openReader();
    const answer = (name: Buffer, args: readonly Buffer[]): Buffer | Promise<Buffer> => {
      try {
        const { handler } = must(table.find(name));
        const bytes = captureReply(reader, (reply) => handler(reader, args, reply));
        if (!(bytes instanceof Promise)) return bytes;
        // A paused read keeps its reader, which has the state of its client.
        const { session } = reader;
        reader = openReader();
        return bytes.catch(encodeErrorReply).finally(() => session.close());
      } catch (error) {
        return encodeErrorReply(error);
      }
    };
    this.#service = copies.links.offer<Calls>("copied commands", {
      read: (...[, version, context, name, args]) => {
        refresh();
        applyForwardedClientState(reader, context);
        return copies.keys.readLocal(reader.session, version, () => answer(name, args));
      },
    });
  }

  accepts(client: RespClient, command: Omit<ParsedCommand, "name">): boolean {
    const { spec, args } = command;
    if (spec.group !== "document") return this.#shardOf(client, command) !== undefined;
    if (spec.keys === undefined) return true;
    this.#refresh();
    const bucket = spec.name === "BUCKET.AGGREGATE" ? undefined : String(args[0]);
    return this.#replicas.documents.has(client.session.context, bucket);
  }

  run(client: RespClient, command: CommandWithStats, reply: ReplyWriter): void | Promise<void> {
    const { router, session } = client;
    // A write ends stale reads, just as it moves a follower's connection to the leader.
    if (isWriteCommand(command) || client.queue?.mayWrite === true) client.readsOld = false;
    const shard = this.#shardOf(client, command);
    const isBusy = session.transaction !== undefined || (router?.watchedCount ?? 0) > 0;
    if (shard === undefined || isBusy || client.tracking !== undefined) {
      return router === undefined ? runCommand(client, command, reply) : router.run(command, reply);
    }
    const { version } = this.#replicas.keys.map;
    const { name, args } = command;
    return this.#service
      .call(shard, "read", version, captureForwardedClientState(client), name, args)
      .then(
        (bytes) => runCommand(client, { ...command, run: () => forwardReply(bytes, reply) }, reply),
        () =>
          router === undefined
            ? Promise.reject(replicaCannotAnswerError)
            : router.run(command, reply),
      );
  }

  /**
   * Returns the shard whose replica can answer the command, or undefined if no single replica can.
   */
  #shardOf({ session }: RespClient, command: Omit<ParsedCommand, "name">): number | undefined {
    const { flags, group } = command.spec;
    const { keys, links } = this.#replicas;
    const isRead = flags.includes("readonly") && !flags.includes("blocking");
    // No single replica can answer scripts or SORT_RO with its patterns, because they may use any
    // key.
    if (group === "scripting" || command.spec.name === "sort_ro") return undefined;
    if (!isRead || (group !== "zmap" && routeOfCommand(command) !== "keys")) return undefined;
    this.#refresh();
    const { map } = keys;
    if (map.isMoving || map.shards.length === 1) return undefined;
    const keyOwners = () => keyArguments(command).map((key) => map.ownerOf(hashSlotOfKey(key)));
    const [shard, other] = new Set(
      group === "zmap" ? this.#ownerOfMap(session.namespaceName) : keyOwners(),
    );
    return shard !== undefined && other === undefined && links.linkToken(shard) ? shard : undefined;
  }

  #ownerOfMap(namespace: string): number[] {
    try {
      return [this.#replicas.keys.ownerOfMap(namespace)];
    } catch {
      // Let the leaders report the error for the missing namespace.
      return [];
    }
  }
}

function forwardReply(bytes: Buffer, reply: ReplyWriter): void {
  if (findFirstErrorReply([bytes]) === undefined) reply.raw(bytes);
  else throw new ReplyError(bytes.toString("utf8", 1, bytes.length - 2));
}
