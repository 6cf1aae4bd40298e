/**
 * Implements CLUSTER for Redis Cluster clients. With one shard, the leader owns every slot and the
 * followers appear as its replicas. With several shards, the slot map assigns the slots.
 */
import { hashSlotOfKey, HASH_SLOT_COUNT } from "../../../base/crc16.ts";
import { keyToBytes } from "../../../base/key.ts";
import type { Key } from "../../../base/key.ts";
import type { Steps } from "../../../base/steps.ts";
import { listKeys } from "../../../models/keys/generic.ts";
import type { KeyOperationContext } from "../../../models/keys/keys.ts";
import { ResultSizeLimiter } from "../../../models/keys/result-limit.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import type { RespClient } from "../command.ts";
import { listAdvertisedShards, nodeIdFromName } from "../advertised-nodes.ts";
import { ReplyError } from "../reply-error.ts";
import type { ReplyWriter } from "../reply-writer.ts";
import { arrayReply, readInSlices } from "../sliced-commands.ts";
import { defineSubcommands } from "../subcommands.ts";
import type { SubcommandDefinitions } from "../subcommands.ts";
import { argumentAt, defineCommands, parseIntegerAt } from "./arguments.ts";
import type { CommandDefinition } from "./arguments.ts";
import { trackingWithReadonlyError } from "./tracking.ts";

/**
 * The offset of Redis Cluster's bus port from the client port. It is reported, but not listened on.
 */
const BUS_OFFSET = 10_000;

const subcommands: SubcommandDefinitions = {
  keyslot: {
    arity: 3,
    summary: "Returns the hash slot of a key",
    run: (_client, args, reply) => reply.integer(hashSlotOfKey(argumentAt(args, 0))),
  },
  slots: { arity: 2, summary: "Returns the slots of each node", run: slots },
  shards: { arity: 2, summary: "Returns the shards and their nodes", run: shards },
  nodes: { arity: 2, summary: "Lists the nodes, one per line", run: listNodes },
  myid: {
    arity: 2,
    summary: "Returns the id of this node",
    run: (client, _args, reply) => {
      const own = listAdvertisedShards(client)
        .flatMap(({ nodes }) => nodes)
        .find(({ isSelf }) => isSelf);
      reply.text(own?.id ?? nodeIdFromName(client.server.nodeName));
    },
  },
  links: {
    arity: 2,
    summary: "Lists links to other nodes: always empty",
    run: (_client, _args, reply) => reply.array(0),
  },
  countkeysinslot: { arity: 3, summary: "Counts keys of a slot", run: countKeysInSlot },
  getkeysinslot: { arity: 4, summary: "Lists keys of a slot", run: getKeysInSlot },
  info: { arity: 2, summary: "Returns the state of the cluster", run: info },
  reset: {
    arity: -2,
    summary: "Always an error: the slots cannot be reassigned",
    run: () => {
      throw new ReplyError("ERR CLUSTER RESET is not possible: a single node has all slots");
    },
  },
};

export const clusterCommands = defineCommands(
  { group: "cluster", runsOnFollower: true },
  {
    cluster: {
      flags: ["loading", "stale"],
      since: "3.0.0",
      summary: "Redis Cluster commands; a single node appears with all slots",
      ...defineSubcommands("cluster", subcommands),
    },
    readonly: okCommand("Allows stale reads from a follower", (client) => {
      if (client.tracking !== undefined && client.server.leader !== undefined)
        throw trackingWithReadonlyError();
      client.readsOld = true;
    }),
    readwrite: okCommand("Ends READONLY", (client) => {
      client.readsOld = false;
    }),
    asking: okCommand(
      "Follows an ASK redirection: a no-op, the new owner serves at once",
      () => {},
    ),
  },
);

/** Defines a command that takes no arguments and replies OK. */
function okCommand(summary: string, run: (client: RespClient) => void): CommandDefinition<"group"> {
  return {
    arity: 1,
    flags: ["loading", "stale", "fast"],
    since: "3.0.0",
    summary,
    run: (client, _args, reply) => {
      run(client);
      reply.ok();
    },
  };
}

function slots(client: RespClient, _args: readonly Buffer[], reply: ReplyWriter): void {
  const all = listAdvertisedShards(client).flatMap(({ ranges, nodes }) => {
    return nodes.length === 0 ? [] : ranges.map((range) => ({ range, nodes }));
  });
  all.sort((a, b) => a.range[0] - b.range[0]);
  reply.value(
    all.map(({ range, nodes }) => {
      return [...range, ...nodes.map(({ host, port, id }) => [host, port, id, []])];
    }),
  );
}

function shards(client: RespClient, _args: readonly Buffer[], reply: ReplyWriter): void {
  reply.value(
    listAdvertisedShards(client).map(({ ranges, nodes, isUp }) => ({
      slots: ranges.flat(),
      nodes: nodes.map(({ id, host, port, isLeader, index }) => ({
        id,
        port,
        ip: host,
        endpoint: host,
        role: isLeader ? "master" : "replica",
        "replication-offset": index,
        health: isUp || !isLeader ? "online" : "failed",
      })),
    })),
  );
}

function listNodes(client: RespClient, _args: readonly Buffer[], reply: ReplyWriter): void {
  const lines = listAdvertisedShards(client).flatMap(({ ranges, nodes, isUp }) => {
    const leader = nodes.find(({ isLeader }) => isLeader);
    const owned = ranges.map(([first, last]) => ` ${first}-${last}`).join("");
    return nodes.map(({ id, host, port, isLeader, isSelf }) => {
      const flags = `${isSelf ? "myself," : ""}${isLeader ? "master" : "slave"}`;
      const master = isLeader ? "-" : (leader?.id ?? "-");
      const state = isLeader ? `${isUp ? "" : "dis"}connected${owned}` : "connected";
      return `${id} ${host}:${port}@${port + BUS_OFFSET} ${flags} ${master} 0 0 0 ${state}\n`;
    });
  });
  reply.text(lines.join(""));
}

/**
 * Returns the slot argument of CLUSTER COUNTKEYSINSLOT or GETKEYSINSLOT, or -1 if it is invalid.
 */
export function parseHashSlotArgument([, slot]: readonly Buffer[]): number {
  return /^\d{1,5}$/.test(String(slot)) && Number(String(slot)) < HASH_SLOT_COUNT
    ? Number(String(slot))
    : -1;
}

/** The per-slot commands scan all keys of the namespace, this many in each step. */
const SLOT_SCAN_PAGE_KEYS = 256;

function* keysInSlot(
  view: ReadView,
  at: KeyOperationContext,
  { slot, count }: { readonly slot: number; readonly count: number },
): Steps<Key[]> {
  const limit = new ResultSizeLimiter();
  const found: Key[] = [];
  for (let from = ""; ; yield) {
    const { keys, next } = listKeys(view, at, { from, limit: SLOT_SCAN_PAGE_KEYS });
    for (const { key } of keys) {
      if (found.length >= count) return found;
      if (hashSlotOfKey(keyToBytes(key)) !== slot) continue;
      limit.add(key.length);
      found.push(key);
    }
    if (next === undefined) return found;
    from = next;
  }
}

function countKeysInSlot(client: RespClient, args: readonly Buffer[], reply: ReplyWriter) {
  const slot = parseIntegerAt(args, 0);
  if (slot < 0 || slot >= HASH_SLOT_COUNT) throw new ReplyError("ERR Invalid slot");
  return readInSlices(client, reply, function* (view, keys) {
    const { length } = yield* keysInSlot(view, keys, { slot, count: Number.POSITIVE_INFINITY });
    return (out) => out.integer(length);
  });
}

function getKeysInSlot(client: RespClient, args: readonly Buffer[], reply: ReplyWriter) {
  const slot = parseIntegerAt(args, 0);
  const count = parseIntegerAt(args, 1);
  if (slot < 0 || slot >= HASH_SLOT_COUNT || count < 0) {
    throw new ReplyError("ERR Invalid slot or number of keys");
  }
  return readInSlices(client, reply, function* (view, keys) {
    const found = yield* keysInSlot(view, keys, { slot, count });
    return arrayReply(found, (out, key) => out.binary(key));
  });
}

function info(client: RespClient, _args: readonly Buffer[], reply: ReplyWriter): void {
  const known = listAdvertisedShards(client);
  const lines = {
    cluster_state: known.every(({ isUp }) => isUp) ? "ok" : "fail",
    cluster_slots_assigned: HASH_SLOT_COUNT,
    cluster_slots_ok: HASH_SLOT_COUNT,
    cluster_slots_pfail: 0,
    cluster_slots_fail: 0,
    cluster_known_nodes: known.flatMap(({ nodes }) => nodes).length,
    cluster_size: known.filter(({ ranges }) => ranges.length > 0).length,
    cluster_current_epoch: 0,
    cluster_my_epoch: 0,
    cluster_stats_messages_sent: 0,
    cluster_stats_messages_received: 0,
  };
  reply.text(
    Object.entries(lines)
      .map(([name, value]) => `${name}:${value}\r\n`)
      .join(""),
  );
}
