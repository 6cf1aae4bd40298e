/** Holds the per-client state that commands need to run on other shards. */
import { hashSlotOfKey } from "../../../base/crc16.ts";
import type { ShardLinkManager } from "../../../cluster/shard-link-manager.ts";
import { META_SHARD } from "../../../cluster/slot-map.ts";
import type { RuntimeDiscoveredLocks } from "../../../sharding/keys/discovered-locks.ts";
import type { CrossShardCoordinator } from "../../../sharding/transactions/coordinator.ts";
import type { ShardingRuntime } from "../../../sharding/sharding-runtime.ts";
import type { RespClient, ParsedCommand } from "../command.ts";
import { abortOnFatalError } from "../transaction-failure.ts";
import { ShardForwarder } from "./forwarder.ts";
import type { ShardForwarderDependencies } from "./forwarder.ts";
import { keyArguments } from "./command-routes.ts";
import { runWhenKeysUnlocked, encodeErrorReply, captureReply } from "./run-locally.ts";
import type { LocalShardSession } from "./run-locally.ts";
import type { CrossProcessRespState } from "./cross-process-state.ts";

/** The placeholder shard number of a command whose keys are on several shards. */
export const MULTIPLE_SHARDS_SENTINEL = -1;

export interface RoutingDependencies extends ShardForwarderDependencies {
  readonly shared: CrossProcessRespState;
}

export class RoutingContext implements LocalShardSession {
  readonly client: RespClient;
  readonly shards: ShardingRuntime;
  readonly links: ShardLinkManager;
  readonly shared: CrossProcessRespState;
  readonly forwarder: ShardForwarder;
  readonly coordinator: CrossShardCoordinator;
  /** The locks that earlier attempts of the running EXEC found to be needed. */
  found: RuntimeDiscoveredLocks | undefined;
  /** Whether the running EXEC creates, moves or removes namespaces. */
  changesTree = false;

  constructor(client: RespClient, host: RoutingDependencies) {
    this.client = client;
    this.shards = host.shards;
    this.links = host.shards.links;
    this.shared = host.shared;
    this.forwarder = new ShardForwarder(client, host);
    this.coordinator = this.forwarder.coordinator;
  }

  get branch(): LocalShardSession["branch"] {
    return this.coordinator.branch;
  }

  get version(): number {
    return this.coordinator.map.version;
  }

  /** Returns the shard that owns all keys of a command, or `MULTIPLE_SHARDS_SENTINEL`. */
  ownerOf(command: ParsedCommand): number {
    const { map } = this.coordinator;
    const {
      spec: { keys, findKeys },
      args,
    } = command;
    if (command.spec.readsOtherKeys?.(args) === true) return MULTIPLE_SHARDS_SENTINEL;
    const isFirstOnly = keys?.first === 1 && keys.last === 1 && findKeys === undefined;
    if (isFirstOnly) return map.ownerOf(hashSlotOfKey(args[0] as Buffer));
    // Inside a transaction, treat a script as cross-shard: it may need locks or shards that only
    // the transaction's coordinator can add.
    if (command.spec.group === "scripting" && this.coordinator.isOpen)
      return MULTIPLE_SHARDS_SENTINEL;
    let owner: number | undefined;
    for (const key of keyArguments(command)) {
      const own = map.ownerOf(hashSlotOfKey(key));
      if (owner !== undefined && own !== owner) return MULTIPLE_SHARDS_SENTINEL;
      owner = own;
    }
    // A script without keys runs on the meta shard, where it can use events and documents.
    return owner ?? (command.spec.group === "scripting" ? META_SHARD : this.links.own);
  }

  /** The shard that has the ordered map of the client's namespace. */
  get ownerOfMap(): number {
    return this.coordinator.ownerOfMap(this.client.session.namespaceName);
  }

  /** Whether the meta shard may need other shards for the documents of this command. */
  needsBuckets({ spec }: ParsedCommand): boolean {
    return spec.group === "document" && this.shards.documents.hasRemoteBuckets;
  }

  /**
   * Runs a command's handler on one shard, and returns the reply or error reply. Rejects if the
   * reply is lost.
   */
  async runOnShard(shard: number, command: ParsedCommand): Promise<Buffer> {
    if (shard !== this.links.own) return this.forwarder.ask(shard, command, "parts");
    const { client } = this;
    const { transaction } = client.session;
    try {
      return await captureReply(client, (reply) => {
        return runWhenKeysUnlocked(this, command, () =>
          command.spec.handler(client, command.args, reply),
        );
      });
    } catch (error) {
      abortOnFatalError(transaction, error);
      return encodeErrorReply(error);
    }
  }
}
