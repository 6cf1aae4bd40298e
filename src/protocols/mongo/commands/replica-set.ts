/** replSetGetStatus and replSetGetConfig: the replica set that hello tells of, at more length. */
import { BsonDate, documentOf } from "../../../bson/types.ts";
import type { BsonDocument } from "../../../bson/types.ts";
import { onServer } from "../access.ts";
import type { Call, CommandRows } from "../command.ts";
import { requireAdmin } from "./databases.ts";
import { membership, setName } from "./hello.ts";

const PRIMARY = 1;
const SECONDARY = 2;

function status(call: Call): BsonDocument {
  requireAdmin(call);
  const { client } = call;
  const { server } = client;
  const { hosts, me, primary, isLeading } = membership(client);
  const date = new BsonDate(server.clock.now());
  const seconds = Math.floor((server.clock.now() - server.startedAt) / 1000);
  const members = hosts.map((name, _id) => documentOf({
    _id,
    name,
    health: 1,
    state: name === primary ? PRIMARY : SECONDARY,
    stateStr: name === primary ? "PRIMARY" : "SECONDARY",
    uptime: name === me ? seconds : undefined,
    optimeDate: name === me ? date : undefined,
    self: name === me ? true : undefined,
  }));
  return documentOf({ set: setName, date, myState: isLeading ? PRIMARY : SECONDARY, members });
}

function config(call: Call): BsonDocument {
  requireAdmin(call);
  const { hosts } = membership(call.client);
  const members = hosts.map((host, _id) => documentOf({ _id, host, priority: 1, votes: 1 }));
  return documentOf({
    config: documentOf({ _id: setName, version: 1, protocolVersion: 1n, members }),
  });
}

export const replicaSetCommands: CommandRows = {
  replSetGetStatus: { takes: [], operations: onServer("info"), run: status },
  replSetGetConfig: { takes: [], operations: onServer("info"), run: config },
};
