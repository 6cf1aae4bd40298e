/** currentOp and killOp: connections, each with the command that it runs or has run. */
import { documentOf } from "../../../bson/types.ts";
import type { BsonDocument } from "../../../bson/types.ts";
import type { Client } from "../../clients.ts";
import { onServer } from "../access.ts";
import type { Call, CommandRows } from "../command.ts";
import { wholeNumber } from "../request/answer.ts";

/** Clients of all protocols. */
export function operationsInProgress({ client, args }: Call): readonly BsonDocument[] {
  const { clients } = client.server;
  const { isHeld } = clients;
  return clients.all.map((each) => {
    const isActive = each.isBlocked(isHeld) || each.interrupt !== undefined;
    if (each !== client) return describe(each, isActive);
    return new Map([...describe(each, true), ["command", args.all]]);
  });
}

function describe(client: Client, isActive: boolean): BsonDocument {
  const { id, protocol, remoteAddress, facts, transaction, userName } = client;
  const name = Buffer.from(userName, "latin1").toString("utf8");
  const timeOpenMicros = wholeNumber((transaction?.ageMs ?? 0) * 1000);
  return documentOf({
    type: "op",
    desc: `${protocol}${id}`,
    connectionId: id,
    client: remoteAddress,
    appName: String(facts["name"] ?? ""),
    effectiveUsers: [documentOf({ user: name, db: "admin" })],
    active: isActive,
    opid: id,
    secs_running: 0,
    op: "command",
    ns: String(facts["namespace"] ?? ""),
    command: documentOf({ [String(facts["cmd"] ?? "NULL")]: 1 }),
    transaction: transaction && documentOf({ timeOpenMicros }),
  });
}

export const operationCommands: CommandRows = {
  currentOp: {
    operations: onServer("client|list"),
    run: (call) => documentOf({ inprog: operationsInProgress(call) }),
  },
  killOp: {
    takes: ["op"],
    operations: onServer("client|kill"),
    run({ args, client }) {
      const other = client.server.clients.get(args.number("op") ?? args.missing("op"));
      // A driver would send a read again if its connection were closed.
      if (other?.interrupt === undefined) other?.end();
      else other.interrupt();
      return documentOf({ info: "attempting to kill op" });
    },
  },
};
