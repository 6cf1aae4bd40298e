/** Commands about the replica set that hello reports. */
import {
  BsonDate,
  bsonDocumentFromFields,
  isDocument,
  typeNameOfValue,
} from "../../../bson/types.ts";
import type { BsonDocument } from "../../../bson/types.ts";
import { mqlError } from "../../../mql/mql-error.ts";
import { resolveReplicaSetOperations } from "../access.ts";
import { timestampFromMs } from "../cluster-time.ts";
import type { CommandCall, CommandDefinitions } from "../command.ts";
import { requireAdminDatabase } from "./databases.ts";
import { describeReplicaSetMembership } from "./hello.ts";

const PRIMARY = 1;
const SECONDARY = 2;

export function replicaSetStatus(call: CommandCall): BsonDocument {
  requireAdminDatabase(call);
  const { client } = call;
  const { server } = client;
  const { hosts, me, primary, isLeading, setName } = describeReplicaSetMembership(client);
  const date = new BsonDate(server.clock.now());
  const seconds = Math.floor((server.clock.now() - server.startedAt) / 1000);
  const members = hosts.map((name, _id) =>
    bsonDocumentFromFields({
      _id,
      name,
      health: 1,
      state: name === primary ? PRIMARY : SECONDARY,
      stateStr: name === primary ? "PRIMARY" : "SECONDARY",
      uptime: name === me ? seconds : undefined,
      optime:
        name === me ? bsonDocumentFromFields({ ts: timestampFromMs(date.ms), t: 1n }) : undefined,
      optimeDate: name === me ? date : undefined,
      self: name === me ? true : undefined,
    }),
  );
  return bsonDocumentFromFields({
    set: setName,
    date,
    myState: isLeading ? PRIMARY : SECONDARY,
    members,
  });
}

function config(call: CommandCall): BsonDocument {
  requireAdminDatabase(call);
  const { hosts, setName } = describeReplicaSetMembership(call.client);
  const members = hosts.map((host, _id) =>
    bsonDocumentFromFields({ _id, host, priority: 1, votes: 1 }),
  );
  return bsonDocumentFromFields({
    config: bsonDocumentFromFields({ _id: setName, version: 1, protocolVersion: 1n, members }),
  });
}

/**
 * Accepts replSetInitiate without changing anything. The replica set always exists, and its members
 * are the cluster's nodes.
 */
function initiate(call: CommandCall): BsonDocument {
  requireAdminDatabase(call);
  const { setName } = call.client.server;
  const given = call.args.value(call.args.name);
  const name = (isDocument(given) ? given.get("_id") : undefined) ?? setName;
  if (name === setName) {
    const info2 = "The replica set needs no initiation: its configuration is unchanged";
    return bsonDocumentFromFields({ info2, me: describeReplicaSetMembership(call.client).me });
  }
  const text = "Rejecting initiate with a set name that differs from the server's";
  const shown = typeof name === "string" ? `'${name.slice(0, 100)}'` : typeNameOfValue(name);
  const state = `got ${shown}, expected '${setName}', which --mongo-replica-set changes`;
  throw mqlError("InvalidReplicaSetConfig", `${text}: ${state}`);
}

export const replicaSetCommands: CommandDefinitions = {
  replSetGetStatus: {
    takes: ["initialSync"],
    operations: resolveReplicaSetOperations,
    run: replicaSetStatus,
  },
  replSetGetConfig: {
    takes: ["commitmentStatus"],
    operations: resolveReplicaSetOperations,
    run: config,
  },
  replSetInitiate: { takes: [], operations: resolveReplicaSetOperations, run: initiate },
};
