/** Manages the connections to a Redis server, or to all primaries of a Redis Cluster. */
import { must } from "../../base/assert.ts";
import { hashSlotOfKey, HASH_SLOT_COUNT } from "../../base/crc16.ts";
import { CronosError } from "../../base/errors.ts";
import { parseServerUrl } from "../http-target.ts";
import { openRedis, respEndpointOf } from "./redis-connections.ts";
import { RespError } from "../resp-reply-parser.ts";
import { PipelinedRespClient } from "./pipelined-resp-client.ts";
import type { RespReply } from "../resp-reply-parser.ts";
import type { RespCommand } from "./pipelined-resp-client.ts";

interface SlotRange {
  readonly from: number;
  readonly to: number;
  readonly host: string;
  readonly port: number;
}

export class RedisClusterRouter {
  readonly primaries: PipelinedRespClient[] = [];
  /** The assignment of hash slots to nodes as JSON, or "" for a standalone server. */
  layout = "";
  readonly #seed: PipelinedRespClient;
  readonly #bySlot: PipelinedRespClient[] = [];

  private constructor(seed: PipelinedRespClient) {
    this.#seed = seed;
  }

  static async open(url: string, db?: string): Promise<RedisClusterRouter> {
    const nodes = new RedisClusterRouter(await openRedis(url, db));
    try {
      await nodes.#discover(url);
      await nodes.checkStable();
      return nodes;
    } catch (error) {
      nodes.close();
      throw error;
    }
  }

  linkOf(key: Buffer | string): PipelinedRespClient {
    if (this.layout === "") return this.#seed;
    return must(this.#bySlot[hashSlotOfKey(typeof key === "string" ? Buffer.from(key) : key)]);
  }

  /**
   * Sends each command to the node that owns its entry in `keys`, which defaults to the command's
   * first argument.
   */
  async run(
    commands: readonly RespCommand[],
    keys = commands.map(([, key]) => key),
  ): Promise<readonly RespReply[]> {
    const links = keys.map((key) => this.linkOf(Buffer.isBuffer(key) ? key : String(key)));
    const pending = this.primaries.map(async (link) => {
      const replies = await link.run(commands.filter((_, at) => links[at] === link));
      return [link, replies.values()] as const;
    });
    const replies = new Map(await Promise.all(pending));
    return links.map((link) => replies.get(link)?.next().value ?? null);
  }

  /** Throws if hash slots are moving or have moved, because a scan could miss their keys. */
  async checkStable(): Promise<void> {
    if (this.layout === "") return;
    let isStable = JSON.stringify(await slotRanges(this.#seed)) === this.layout;
    for (const link of this.primaries) {
      if (/\[\d+-[<>]-/.test(String(await link.run([["CLUSTER", "NODES"]])))) isStable = false;
    }
    if (isStable) return;
    const text = "Slots of the Redis Cluster are moving: run the command again when that is done";
    throw new CronosError("UNAVAILABLE", text);
  }

  close(): void {
    for (const link of [this.#seed, ...this.primaries]) link.close();
  }

  async #discover(url: string): Promise<void> {
    const ranges = await slotRanges(this.#seed);
    if (ranges === undefined) return void this.primaries.push(this.#seed);
    const count = ranges.reduce((sum, { from, to }) => sum + to - from + 1, 0);
    if (count !== HASH_SLOT_COUNT) {
      const text = `The Redis Cluster serves ${count} slots: expected all ${HASH_SLOT_COUNT}`;
      throw new CronosError("UNAVAILABLE", text);
    }
    this.layout = JSON.stringify(ranges);
    const seed = respEndpointOf(parseServerUrl(url), 6379);
    const links = new Map<string, PipelinedRespClient>();
    for (const { from, to, host, port } of ranges) {
      let link = links.get(`${host}:${port}`);
      if (link === undefined) {
        // Fall back to the first node's host, because a node that does not know its address reports
        // none.
        link = await PipelinedRespClient.open({ ...seed, host: host || seed.host, port });
        links.set(`${host}:${port}`, link);
        this.primaries.push(link);
      }
      for (let slot = from; slot <= to; slot++) this.#bySlot[slot] = link;
    }
  }
}

/** Returns the cluster's slot ranges, or undefined if the server is not part of a cluster. */
async function slotRanges(link: PipelinedRespClient): Promise<SlotRange[] | undefined> {
  const [about, slots] = await link.run([
    ["INFO", "cluster"],
    ["CLUSTER", "SLOTS"],
  ]);
  if (String(about).includes("cluster_enabled:0")) return undefined;
  if (slots instanceof RespError && String(about).includes("cluster_enabled:1")) {
    throw link.toError(slots);
  }
  if (!Array.isArray(slots)) return undefined;
  const ranges = (slots as [number, number, [Buffer | null, number]][]).map(([from, to, node]) => {
    return { from, to, host: String(node[0] ?? ""), port: node[1] };
  });
  return ranges.sort((a, b) => a.from - b.from);
}
