/**
 * Implements currentOp and killOp. Each connection of any protocol, with its current command, is
 * one operation.
 */
import { SHARDS_MAX } from "../../../cluster/slot-map.ts";
import { readDocument } from "../../../bson/read.ts";
import { bsonDocumentFromFields } from "../../../bson/types.ts";
import type { BsonDocument } from "../../../bson/types.ts";
import { encodeDocument } from "../../../bson/write.ts";
import { compileFilter } from "../../../mql/filter/compile-filter.ts";
import { isTruthy } from "../../../mql/filter/parse-conditions.ts";
import { awaitWithTimeout } from "../../../ports/sleep.ts";
import type { Client } from "../../clients.ts";
import { declareAdminOperation } from "../access.ts";
import { MongoClient } from "../client.ts";
import type { CommandCall, CommandDefinitions } from "../command.ts";
import type { MongoServer } from "../mongo-server.ts";
import { toBsonInt32OrInt64 } from "../request/reply.ts";

/** The value of the `op` field for each command. Commands that are not listed have "command". */
const kinds: ReadonlyMap<string, string> = new Map([
  ["find", "query"],
  ["getMore", "getmore"],
  ["insert", "insert"],
  ["update", "update"],
  ["delete", "remove"],
]);

export interface CurrentOpOptions {
  /** Whether to include connections that have no running command or open transaction. */
  readonly withIdle: boolean;
  readonly withOtherUsers: boolean;
}

/**
 * How long currentOp waits for another shard's process before it omits that process's operations.
 */
const ANSWER_MS_MAX = 1_000;

/** Returns the current operations of all processes that serve the MongoDB port. */
export async function listCurrentOperations(
  call: CommandCall,
  { withIdle, withOtherUsers }: CurrentOpOptions,
): Promise<readonly BsonDocument[]> {
  const { server, userName } = call.client;
  const { relayLink, clock } = server;
  const user = withOtherUsers ? undefined : userName;
  const own = listLocalCurrentOperations(server, { withIdle, user }, call);
  const requests = relayLink?.others.map(async (other) => {
    const answer = relayLink.service.call(other, "operations", withIdle, user).catch(() => []);
    return (await awaitWithTimeout(clock, ANSWER_MS_MAX, answer)) ?? [];
  });
  return [...own, ...(await Promise.all(requests ?? [])).flat().map((each) => readDocument(each))];
}

export function listLocalCurrentOperations(
  { clients, clock }: MongoServer,
  { withIdle, user }: { readonly withIdle: boolean; readonly user: string | undefined },
  call?: CommandCall,
): readonly BsonDocument[] {
  return clients.all.flatMap((each) => {
    if (user !== undefined && each.userName !== user) return [];
    const own = describe(each, { isHeld: clients.hasExclusiveTransaction, now: clock.monotonic() });
    if (each === call?.client) return [new Map([...own, ["command", call.args.all]])];
    return withIdle || own.get("active") === true || own.has("transaction") ? [own] : [];
  });
}

function describe(client: Client, at: { isHeld: boolean; now: number }): BsonDocument {
  const { id, protocol, remoteAddress, facts, transaction, userName } = client;
  const name = Buffer.from(userName, "latin1").toString("utf8");
  const timeOpenMicros = toBsonInt32OrInt64((transaction?.ageMs ?? 0) * 1000);
  const last = client instanceof MongoClient ? client.running : undefined;
  // A waiting hello does not count as activity, because drivers always keep one pending.
  const running = last?.name === "hello" || last?.name === "isMaster" ? undefined : last;
  const ms = running === undefined ? 0 : at.now - running.since;
  const database = running?.database ?? String(facts["namespace"] ?? "");
  return bsonDocumentFromFields({
    type: "op",
    desc: `${protocol}${id}`,
    connectionId: id,
    client: remoteAddress,
    appName: String(facts["name"] ?? ""),
    effectiveUsers: [bsonDocumentFromFields({ user: name, db: "admin" })],
    active: running !== undefined || client.isBlocked(at.isHeld),
    opid: id,
    secs_running: Math.floor(ms / 1000),
    microsecs_running: toBsonInt32OrInt64(Math.floor(ms * 1000)),
    op: kinds.get(running?.name ?? "") ?? "command",
    ns: running === undefined ? database : `${database}.${running.collection ?? "$cmd"}`,
    // Omit filters and documents, because permission to list clients does not imply permission to
    // read data.
    command: bsonDocumentFromFields({ [String(facts["cmd"] ?? "NULL")]: running?.collection ?? 1 }),
    transaction: transaction && bsonDocumentFromFields({ timeOpenMicros }),
  });
}

/** Runs currentOp, whose arguments are a filter on the operations. */
async function currentOp(call: CommandCall): Promise<BsonDocument> {
  const given = new Map(call.args.specific);
  const withIdle = isTruthy(given.get("$all"));
  const withOtherUsers = !isTruthy(given.get("$ownOps"));
  for (const name of ["$all", "$ownOps", "$truncateOps"]) given.delete(name);
  const { matches } = compileFilter(given, { now: call.client.server.clock.now() });
  const all = await listCurrentOperations(call, { withIdle, withOtherUsers });
  return bsonDocumentFromFields({ inprog: all.filter((each) => matches(encodeDocument(each))) });
}

export const currentOpCommands: CommandDefinitions = {
  currentOp: { operations: declareAdminOperation("client|list"), run: currentOp },
  killOp: {
    processOf: (args) => (args.number("op") ?? 0) % SHARDS_MAX,
    takes: ["op"],
    operations: declareAdminOperation("client|kill"),
    run({ args, client }) {
      const other = client.server.clients.get(args.number("op") ?? args.missing("op"));
      // Prefer interrupting to disconnecting, because a driver retries a read whose connection was
      // closed.
      if (other?.interrupt === undefined) other?.end();
      else other.interrupt();
      return bsonDocumentFromFields({ info: "attempting to kill op" });
    },
  },
};
