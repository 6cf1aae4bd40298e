/**
 * Routes document commands outside transactions. Commands on an undivided bucket go straight to its
 * shard, so that pipelined commands share that shard's syncs. All other commands go through the
 * meta shard.
 */
import { META_SHARD } from "../../../cluster/slot-map.ts";
import { ownedOperationsByCommand } from "../../../engine/operations/table.ts";
import type { ParsedCommand } from "../command.ts";
import { shardOfCursor } from "../documents/bucket-cursors.ts";
import type { ReplyWriter } from "../reply-writer.ts";
import type { RoutingContext } from "./routing-context.ts";
import { findFirstErrorReply, splitReplyElements } from "./read-reply.ts";

const withCursor = /^BUCKET\.(?:QUERY|UPDATE|DELETE|AGGREGATE)$/;
const REMEMBERED_MAX = 1_000;
/** The placeholder shard number after a write that may create the bucket on any shard. */
const UNKNOWN = -1;

export interface BucketRoute {
  readonly shard: number;
  /** Whether the command uses no other bucket, so that it may overtake commands on other shards. */
  readonly isNarrow: boolean;
  /**
   * The bucket's name, if the command must follow that bucket's earlier commands on other shards.
   */
  readonly bucket?: string;
  /** The shard to remember for the next command on this bucket. */
  readonly last?: number;
}

/** Routes the document commands of one client, and remembers where they were sent. */
export class BucketRouter {
  /** The shard to which the last command on each bucket was sent. */
  readonly #last = new Map<string, number>();
  readonly #used = new Set([META_SHARD]);

  routeOf(routingContext: RoutingContext, command: ParsedCommand): BucketRoute {
    const { spec, args } = command;
    const { client, coordinator, links, shards } = routingContext;
    const isOldWatch = spec.name === "BUCKET.WATCH" && !shards.links.supports("homeHistories");
    // A pipeline may use other buckets, so it must stay in order with all commands on them.
    const row =
      isOldWatch || (spec.name === "BUCKET.AGGREGATE" && !coordinator.isOpen)
        ? undefined
        : ownedOperationsByCommand.get(spec.name);
    if ((coordinator.isOpen && !coordinator.avoidsMeta) || row === undefined) {
      return {
        shard: shardOfCursorCommand(routingContext, command),
        isNarrow: spec.name === "BUCKET.CLOSE",
      };
    }
    const bucket = String(args[0]);
    const { shard, layout } = shards.map.route(row, client.session.namespaceName, bucket);
    // Only the coordinator's process and the meta shard can route the calls of a transaction.
    if (coordinator.isOpen)
      return { shard: shard === META_SHARD ? shard : links.own, isNarrow: false };
    const isWrite = spec.flags.includes("write");
    const mayCreate = layout === undefined && isWrite && (this.#last.get(bucket) ?? 1) > META_SHARD;
    // A read on the meta shard may target a view, which reads other buckets.
    const isNarrow = shard !== META_SHARD || isWrite;
    return { shard, isNarrow, bucket, last: mayCreate ? UNKNOWN : shard };
  }

  /**
   * Whether the bucket's route may have changed, so that all earlier commands must complete first.
   */
  hasChanged({ shard, bucket }: BucketRoute): boolean {
    if (bucket === undefined) return false;
    return this.#last.size >= REMEMBERED_MAX || (this.#last.get(bucket) ?? shard) !== shard;
  }

  sent({ shard, bucket, last = shard }: BucketRoute): void {
    if (bucket === undefined) return;
    if (this.#last.size >= REMEMBERED_MAX) this.#last.clear();
    this.#last.set(bucket, last);
    this.#used.add(shard);
  }

  /** Whether the client may have cursors on shards other than the meta shard. */
  get usesSeveralShards(): boolean {
    return this.#used.size > 1;
  }

  /** Runs BUCKET.CURSORS on every shard that the client has used, and merges the replies. */
  readonly listCursors = async (
    routingContext: RoutingContext,
    command: ParsedCommand,
    reply: ReplyWriter,
  ) => {
    const shards = [...this.#used].filter(
      (shard) => shard === META_SHARD || routingContext.links.linkToken(shard),
    );
    const replies = await Promise.all(
      shards.map((shard) => routingContext.runOnShard(shard, command)),
    );
    const error = findFirstErrorReply(replies);
    if (error !== undefined) return reply.raw(error);
    const maps = replies.map(splitReplyElements);
    const kinds = (maps[0] ?? []).filter((_, at) => at % 2 === 0);
    reply.map(kinds.length);
    for (const [at, kind] of kinds.entries()) {
      const items = maps.flatMap((each) => splitReplyElements(each[2 * at + 1] as Buffer));
      reply.raw(kind);
      reply.map(items.length / 2);
      for (const item of items) reply.raw(item);
    }
    return undefined;
  };
}

/** Sets the client's `cursorHome`, if this is its first command that can open a cursor. */
export function initCursorHomeShard(
  routingContext: RoutingContext,
  { spec }: ParsedCommand,
  shard: number,
): void {
  if (routingContext.client.cursorHome !== undefined || !withCursor.test(spec.name)) return;
  routingContext.client.cursorHome = shard;
  routingContext.forwarder.context++;
}

/**
 * Returns the shard of a command's cursor. If that shard is down, the meta shard reports the error.
 */
export function shardOfCursorCommand(
  { links, client }: RoutingContext,
  { spec, args }: ParsedCommand,
): number {
  if (spec.name !== "BUCKET.ADVANCE" && spec.name !== "BUCKET.CLOSE") return META_SHARD;
  const shard = shardOfCursor(client, Number(String(args[1])));
  return links.linkToken(shard) === undefined ? META_SHARD : shard;
}
