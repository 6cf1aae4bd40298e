/**
 * Implements hello, the handshake that reports the server's role, addresses and limits. A
 * standalone server appears as the primary of a one-member replica set, because drivers use
 * sessions, transactions and change streams only with replica sets. In a cluster each node is a
 * member, and followers proxy all other commands to the leader.
 */
import { BsonDate, bsonDocumentFromFields, isDocument, ObjectId } from "../../../bson/types.ts";
import type { BsonDocument, BsonValue } from "../../../bson/types.ts";
import { leaderOf } from "../../../cluster/cluster-view.ts";
import { mqlError } from "../../../mql/mql-error.ts";
import type { MongoClient } from "../client.ts";
import type { CommandDefinitions } from "../command.ts";
import type { CommandArguments } from "../request/arguments.ts";
import { FieldReader } from "../request/fields.ts";
import { negotiateCompressors } from "../wire/compression.ts";
import { MESSAGE_BYTES_MAX } from "../wire/message-reader.ts";
import { startScramLogin } from "./login.ts";

/** The wire protocol version of MongoDB 8.0. */
export const WIRE_VERSION = 25;
export const DOCUMENT_BYTES_MAX = 16 * 1024 * 1024;
export const WRITE_BATCH_STATEMENTS_MAX = 100_000;
export const SESSION_TIMEOUT_MINUTES = 30;

/** The prefix that MongoDB uses for election ids. */
const electionStart = "7fffffff";
const TEXT_MAX = 128;

async function hello(
  client: MongoClient,
  args: CommandArguments,
  isOld: boolean,
): Promise<BsonDocument> {
  const { server } = client;
  storeClientMetadata(client, args.document("client"));
  const waiting = untilChange(client, args);
  if (waiting !== undefined) await waiting;
  const compression = args.array("compression") ?? [];
  const login = args.document("speculativeAuthenticate");
  // A follower skips speculative authentication, because the leader handles the login.
  const isHere = login !== undefined && server.leader === undefined;
  const speculation = isHere ? await speculate(client, login) : undefined;
  const known = server.leader === undefined ? negotiateCompressors(compression) : [];
  const { isLeading, ...member } = describeReplicaSetMembership(client);
  const { version } = server.topology;
  if (waiting !== undefined) client.awaitedVersion = version;
  return bsonDocumentFromFields({
    ...(args.value("helloOk") === true ? { helloOk: true } : {}),
    [isOld ? "ismaster" : "isWritablePrimary"]: isLeading,
    topologyVersion: bsonDocumentFromFields({ ...version }),
    ...member,
    secondary: server.topology.state === "secondary",
    maxBsonObjectSize: DOCUMENT_BYTES_MAX,
    maxMessageSizeBytes: MESSAGE_BYTES_MAX,
    maxWriteBatchSize: WRITE_BATCH_STATEMENTS_MAX,
    localTime: new BsonDate(server.clock.now()),
    logicalSessionTimeoutMinutes: SESSION_TIMEOUT_MINUTES,
    connectionId: client.id,
    minWireVersion: 0,
    maxWireVersion: WIRE_VERSION,
    readOnly: false,
    lastWrite: bsonDocumentFromFields({ lastWriteDate: new BsonDate(server.time.now) }),
    compression: known.length === 0 ? undefined : known,
    saslSupportedMechs: args.has("saslSupportedMechs") ? ["SCRAM-SHA-256"] : undefined,
    speculativeAuthenticate: speculation,
  });
}

/**
 * Returns a promise that resolves when the topology changes or the wait times out. Returns
 * undefined if this hello does not wait.
 */
function untilChange(client: MongoClient, args: CommandArguments): Promise<void> | undefined {
  const { topology } = client.server;
  const given = args.document("topologyVersion");
  if (given === undefined) return undefined;
  const waitMs = args.count("maxAwaitTimeMS") ?? args.missing("maxAwaitTimeMS");
  const fields = FieldReader.of("topologyVersion", given);
  const processId = fields.value("processId");
  if (!(processId instanceof ObjectId)) {
    throw mqlError("TypeMismatch", "BSON field 'topologyVersion.processId' must be an ObjectId");
  }
  const counter = BigInt(fields.count("counter") ?? fields.missing("counter"));
  client.hasWaited = true;
  return new Promise((resolve) => {
    const known = client.sentVersion ?? { processId, counter };
    client.cancelWait = topology.afterChange(known, waitMs, () => {
      client.cancelWait = undefined;
      resolve();
    });
  });
}

/**
 * Starts speculative authentication. A failure is ignored, because the client then falls back to
 * saslStart.
 */
async function speculate(
  client: MongoClient,
  login: BsonDocument,
): Promise<BsonDocument | undefined> {
  try {
    return await startScramLogin(client, FieldReader.of("speculativeAuthenticate", login));
  } catch {
    return undefined;
  }
}

/** Describes the replica set and this server's role in it. */
export function describeReplicaSetMembership({ server, connection }: MongoClient) {
  const me = server.publicAddress ?? connection.reachedAt;
  const view = server.cluster?.();
  const leader = view && view.leader !== view.node ? leaderOf(view) : undefined;
  const isLeading = server.topology.state === "primary";
  const hosts = new Set([me]);
  for (const { addresses } of view?.nodes ?? []) {
    if (addresses.mongo !== undefined) hosts.add(addresses.mongo);
  }
  const epoch = (view?.epoch ?? 1).toString(16).padStart(16, "0");
  return {
    isLeading,
    setName: server.setName,
    setVersion: 1,
    hosts: [...hosts],
    primary: isLeading ? me : leader?.addresses.mongo,
    me,
    electionId: isLeading ? new ObjectId(electionStart + epoch) : undefined,
  };
}

/** Stores the client's metadata, which only the first hello of a connection may contain. */
function storeClientMetadata(client: MongoClient, facts: BsonDocument | undefined): void {
  if (facts === undefined) return;
  if (client.metadata !== undefined) {
    const text = "The client metadata document may only be sent in the first hello";
    throw mqlError("ClientMetadataCannotBeMutated", text);
  }
  const textIn = (part: string, name: string): string => {
    const document = facts.get(part);
    const value: BsonValue | undefined = isDocument(document) ? document.get(name) : undefined;
    return typeof value === "string" ? value.slice(0, TEXT_MAX).replaceAll(/\s/g, "_") : "";
  };
  client.metadata = {
    app: textIn("application", "name"),
    name: textIn("driver", "name"),
    version: textIn("driver", "version"),
  };
}

export const helloCommands: CommandDefinitions = {
  hello: {
    operations: "login",
    run: ({ client, args }) => hello(client, args, false),
  },
  isMaster: {
    aliases: ["ismaster"],
    operations: "login",
    run: ({ client, args }) => hello(client, args, true),
  },
};
