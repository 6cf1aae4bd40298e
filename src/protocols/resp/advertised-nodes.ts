/** Describes the database's nodes and shards in the form that Redis and Kronotop clients expect. */
import { HASH_SLOT_COUNT } from "../../base/crc16.ts";
import { sha256 } from "../../base/sha256.ts";
import { roleHasNoServableData } from "../../cluster/cluster-view.ts";
import type { RespClient, RespServer } from "./command.ts";

/** The number of hexadecimal digits in a node id. */
const ID_DIGITS = 40;

export interface AdvertisedNode {
  readonly id: string;
  readonly host: string;
  readonly port: number;
  readonly isLeader: boolean;
  readonly isSelf: boolean;
  /** The index of the node's newest log record. */
  readonly index: number;
  readonly lagMs: number;
}

/** Derives a node id from the node's name, so that the id is stable across restarts. */
export function nodeIdFromName(name: string): string {
  return Buffer.from(sha256(name), "latin1").toString("hex").slice(0, ID_DIGITS);
}

/** Returns the address that this client connected to. Some clients do not accept an empty host. */
export function localEndpoint(client: RespClient): {
  readonly host: string;
  readonly port: number;
} {
  return addressOf(client.localAddress);
}

function addressOf(text: string): { readonly host: string; readonly port: number } {
  const colon = text.lastIndexOf(":");
  const host = text
    .slice(0, colon)
    .replace(/^::ffff:/, "")
    .replace(/^\[(.*)\]$/, "$1");
  return { host, port: Number(text.slice(colon + 1)) };
}

/** Returns the nodes that clients can reach, with the leader first. */
export function listAdvertisedNodes(client: RespClient): readonly AdvertisedNode[] {
  const { server } = client;
  const { nodeName } = server;
  const view = server.cluster?.();
  if (view === undefined) {
    const alone = { isLeader: true, isSelf: true, index: 0, lagMs: 0 };
    return [{ id: nodeIdFromName(nodeName), ...localEndpoint(client), ...alone }];
  }
  const nodes = view.nodes.flatMap(({ name, role, addresses, index, lagMs }) => {
    const isSelf = name === nodeName;
    // Prefer the advertised address, because the connection may have come through another node.
    const text = addresses.resp ?? (isSelf ? client.localAddress : undefined);
    if (text === undefined || role === "gone" || roleHasNoServableData(role)) return [];
    const about = { isLeader: name === view.leader, isSelf, index, lagMs };
    return [{ id: nodeIdFromName(name), ...addressOf(text), ...about }];
  });
  return nodes.sort((a, b) => Number(b.isLeader) - Number(a.isLeader));
}

export function isCluster({ cluster, redirects }: RespServer): boolean {
  return cluster !== undefined || redirects;
}

export interface AdvertisedShard {
  /** The shard's slot ranges, each as its first and last slot. */
  readonly ranges: readonly (readonly [number, number])[];
  /** The shard's nodes, with the leader first. */
  readonly nodes: readonly AdvertisedNode[];
  readonly isUp: boolean;
}

/** Returns the shards. Redis Cluster clients see each shard process as a separate node. */
export function listAdvertisedShards(client: RespClient): readonly AdvertisedShard[] {
  const { routing, nodeName } = client.server;
  if (routing === undefined) {
    const nodes = listAdvertisedNodes(client);
    return [
      { ranges: [[0, HASH_SLOT_COUNT - 1]], nodes, isUp: nodes.some(({ isLeader }) => isLeader) },
    ];
  }
  const {
    links,
    routes: { map },
  } = routing.shards;
  const settled = map.settled().ranges;
  return [...new Set([...map.shards, links.own])].map((shard) => {
    const { host, port } = routing.portOf(shard) ?? {};
    // Derive the id from the shard's address if it is known, so that all nodes report the same id.
    const id = nodeIdFromName(`${host === undefined ? nodeName : `${host}:${port}`}/${shard}`);
    const about = { isLeader: true, isSelf: shard === links.own, index: 0, lagMs: 0 };
    const node = { id, host: host ?? localEndpoint(client).host, ...about };
    const own = settled.filter(([, , owner]) => owner === shard);
    const ranges = own.map(([first, last]) => [first, last] as const);
    const nodes = port === undefined ? [] : [{ ...node, port }];
    return { ranges, nodes, isUp: links.linkToken(shard) !== undefined };
  });
}
