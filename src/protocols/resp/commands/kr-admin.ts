/**
 * Implements KR.ADMIN and VOLUME.ADMIN for compatibility with Kronotop's tools. The nodes appear as
 * members with one shard: the leader is the primary, and the followers are standbys. Commands that
 * would change this topology return Kronotop's errors.
 */
import { must } from "../../../base/assert.ts";
import type { RespClient } from "../command.ts";
import { arityError, ReplyError } from "../reply-error.ts";
import type { ReplyFields, ReplyWriter } from "../reply-writer.ts";
import { defineSubcommands } from "../subcommands.ts";
import type { SubcommandDefinitions } from "../subcommands.ts";
import { listAdvertisedNodes } from "../advertised-nodes.ts";
import type { AdvertisedNode } from "../advertised-nodes.ts";
import { defineCommands } from "./arguments.ts";

const METADATA_VERSION = "1.0.0";
const CLUSTER_NAME = "cronosdb";
const VOLUME = "bucket-shard-0";
const PREFIX_DIGITS = 4;

const shardStatuses = new Set(["READWRITE", "READONLY", "INOPERABLE"]);

const memberSubcommands: SubcommandDefinitions = {
  "initialize-cluster": {
    arity: 2,
    summary: "Always an error: the cluster is initialized from the start",
    run: () => {
      throw new ReplyError("ERR cluster has already been initialized");
    },
  },
  "describe-member": {
    arity: 2,
    summary: "Describes this member",
    run: (client, _args, reply) => {
      const own = ownMember(client);
      reply.value({ member_id: own.id, ...describeMember(client, own) });
    },
  },
  "list-members": {
    arity: 2,
    summary: "Describes all members",
    run: (client, _args, reply) => {
      const nodes = listAdvertisedNodes(client);
      reply.value(new Map(nodes.map((node) => [node.id, describeMember(client, node)])));
    },
  },
  "find-member": {
    arity: 3,
    summary: "Describes the member with an id, or with its first four digits",
    run: (client, [id], reply) => {
      reply.value(describeMember(client, checkedMember(client, String(id))));
    },
  },
  "list-silent-members": {
    arity: 2,
    summary: "Lists members that do not answer: none",
    run: (_client, _args, reply) => reply.array(0),
  },
  "remove-member": {
    arity: 3,
    summary: "Always an error: the only member is running",
    run: (client, [id]) => {
      checkedMember(client, String(id));
      throw new ReplyError("ERR Member in RUNNING status cannot be removed");
    },
  },
};

const shardSubcommands: SubcommandDefinitions = {
  "describe-cluster": {
    arity: 2,
    summary: "Describes the cluster and its shard",
    run: (client, _args, reply) => {
      const bucket = new Map([[0, describeShard(client)]]);
      reply.value({ metadata_version: METADATA_VERSION, cluster_name: CLUSTER_NAME, bucket });
    },
  },
  "describe-shard": {
    arity: 4,
    summary: "Describes a shard",
    run: (client, [kind, id], reply) => {
      checkShard(kind, id);
      reply.value(describeShard(client));
    },
  },
  "set-shard-status": { arity: 5, summary: "Accepts READWRITE", run: setShardStatus },
  route: { arity: 7, summary: "Always an error: there is one member", run: route },
};

const volumeSubcommands: SubcommandDefinitions = {
  list: {
    arity: 2,
    summary: "Lists the volumes",
    run: (_client, _args, reply) => reply.value([VOLUME]),
  },
  describe: {
    arity: 3,
    summary: "Describes a volume",
    run: (_client, [name], reply) => {
      checkVolume(String(name));
      reply.value({ name: VOLUME, status: "READWRITE" });
    },
  },
  replication: { arity: 4, summary: "Always an error: no standbys", run: replication },
};

export const kronotopAdminCommands = defineCommands(
  { group: "server", since: "0.2.0", flags: ["admin"], route: "meta" },
  {
    "KR.ADMIN": {
      summary: "Describes the cluster and its members",
      ...defineSubcommands("KR.ADMIN", { ...memberSubcommands, ...shardSubcommands }),
    },
    "VOLUME.ADMIN": {
      summary: "Describes the volume of the shard",
      ...defineSubcommands("VOLUME.ADMIN", volumeSubcommands),
    },
  },
);

/** Returns the reply fields of a member, except for its id. */
function describeMember(client: RespClient, { host, port }: AdvertisedNode): ReplyFields {
  const { clock, startedAt } = client.server;
  return {
    status: "RUNNING",
    process_id: String(startedAt),
    external_host: host,
    external_port: port,
    internal_host: host,
    internal_port: port,
    latest_heartbeat: clock.now(),
  };
}

function ownMember(client: RespClient): AdvertisedNode {
  return must(listAdvertisedNodes(client).find(({ isSelf }) => isSelf));
}

/** Finds a member by its id or a four-digit prefix. Throws if there is none. */
function checkedMember(client: RespClient, id: string): AdvertisedNode {
  const found = listAdvertisedNodes(client).find((node) => {
    return id === node.id || (id.length === PREFIX_DIGITS && node.id.startsWith(id));
  });
  if (found !== undefined) return found;
  if (id.length === PREFIX_DIGITS) {
    throw new ReplyError(`ERR no member found with prefix: ${id}`);
  }
  if (!/^[\da-f]{40}$/.test(id)) throw new ReplyError(`ERR Invalid memberId: ${id}`);
  throw new ReplyError(`ERR Member: ${id} not registered`);
}

function checkShard(kind: Buffer | undefined, id: Buffer | undefined, all = ""): void {
  if (!/^bucket$/i.test(String(kind))) throw new ReplyError("ERR invalid shard kind");
  const text = String(id);
  if (text !== "0" && text !== all) throw new ReplyError("ERR invalid shard id");
}

function describeShard(client: RespClient): ReplyFields {
  const nodes = listAdvertisedNodes(client);
  return {
    primary: nodes.find(({ isLeader }) => isLeader)?.id ?? "",
    standbys: nodes.filter(({ isLeader }) => !isLeader).map(({ id }) => id),
    status: "READWRITE",
    linked_volumes: [VOLUME],
  };
}

function setShardStatus(_client: RespClient, args: readonly Buffer[], reply: ReplyWriter): void {
  checkShard(args[0], args[1], "*");
  const status = String(args[2]);
  if (!shardStatuses.has(status.toUpperCase())) {
    throw new ReplyError(`ERR Invalid shard status ${status}`);
  }
  if (status.toUpperCase() !== "READWRITE") {
    throw new ReplyError(`ERR The only member's shard is READWRITE, it cannot be ${status}`);
  }
  reply.ok();
}

function route(client: RespClient, args: readonly Buffer[]): void {
  const [verb, role, kind, id, member] = args;
  const words = `${String(verb)} ${String(role)}`.toUpperCase();
  if (!/^(?:SET|UNSET) (?:PRIMARY|STANDBY)$/.test(words)) throw arityError("KR.ADMIN|route");
  checkShard(kind, id, "*");
  if (words === "UNSET PRIMARY") throw new ReplyError("ERR UNSET PRIMARY is not supported");
  checkedMember(client, String(member));
  if (words === "SET STANDBY") {
    throw new ReplyError("ERR primary cannot be assigned as a standby");
  }
  if (words === "UNSET STANDBY") {
    throw new ReplyError(`ERR Member id: ${String(member)} is not a standby`);
  }
  throw new ReplyError("ERR Shard status must not be READWRITE");
}

function checkVolume(name: string): void {
  if (name !== VOLUME) throw new ReplyError(`ERR Volume: '${name}' is not open`);
}

function replication(_client: RespClient, [verb, name]: readonly Buffer[]): void {
  if (!/^(?:start|stop)$/i.test(String(verb))) throw arityError("VOLUME.ADMIN|replication");
  checkVolume(String(name));
  throw new ReplyError(`ERR This node is not a standby for ${VOLUME}`);
}
