/** Commands about the replica set that hello reports. */
import { BsonDate, documentOf, isDocument, typeName } from "../../../bson/types.ts";
import type { BsonDocument } from "../../../bson/types.ts";
import { mqlError } from "../../../mql/mql-error.ts";
import { onReplicaSet } from "../access.ts";
import { timestampOf } from "../cluster-time.ts";
import type { Call, CommandRows } from "../command.ts";
import { requireAdmin } from "./databases.ts";
import { membership } from "./hello.ts";

const PRIMARY = 1;
const SECONDARY = 2;

export function replicaSetStatus(call: Call): BsonDocument {
  requireAdmin(call);
  const { client } = call;
  const { server } = client;
  const { hosts, me, primary, isLeading, setName } = membership(client);
  const date = new BsonDate(server.clock.now());
  const seconds = Math.floor((server.clock.now() - server.startedAt) / 1000);
  const members = hosts.map((name, _id) =>
    documentOf({
      _id,
      name,
      health: 1,
      state: name === primary ? PRIMARY : SECONDARY,
      stateStr: name === primary ? "PRIMARY" : "SECONDARY",
      uptime: name === me ? seconds : undefined,
      optime: name === me ? documentOf({ ts: timestampOf(date.ms), t: 1n }) : undefined,
      optimeDate: name === me ? date : undefined,
      self: name === me ? true : undefined,
    }),
  );
  return documentOf({ set: setName, date, myState: isLeading ? PRIMARY : SECONDARY, members });
}

function config(call: Call): BsonDocument {
  requireAdmin(call);
  const { hosts, setName } = membership(call.client);
  const members = hosts.map((host, _id) => documentOf({ _id, host, priority: 1, votes: 1 }));
  return documentOf({
    config: documentOf({ _id: setName, version: 1, protocolVersion: 1n, members }),
  });
}

/**
 * Accepts replSetInitiate without changing anything. The replica set always exists, and its members
 * are the cluster's nodes.
 */
function initiate(call: Call): BsonDocument {
  requireAdmin(call);
  const { setName } = call.client.server;
  const given = call.args.value(call.args.name);
  const name = (isDocument(given) ? given.get("_id") : undefined) ?? setName;
  if (name === setName) {
    const info2 = "The replica set needs no initiation: its configuration is unchanged";
    return documentOf({ info2, me: membership(call.client).me });
  }
  const text = "Rejecting initiate with a set name that differs from the server's";
  const shown = typeof name === "string" ? `'${name.slice(0, 100)}'` : typeName(name);
  const state = `got ${shown}, expected '${setName}', which --mongo-replica-set changes`;
  throw mqlError("InvalidReplicaSetConfig", `${text}: ${state}`);
}

export const replicaSetCommands: CommandRows = {
  replSetGetStatus: { takes: ["initialSync"], operations: onReplicaSet, run: replicaSetStatus },
  replSetGetConfig: { takes: ["commitmentStatus"], operations: onReplicaSet, run: config },
  replSetInitiate: { takes: [], operations: onReplicaSet, run: initiate },
};
