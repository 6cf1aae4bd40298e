/** Commands of MongoDB's protocol and the limits of their user and database (engine/limits). */
import type { Limits } from "../../engine/limits/limits.ts";
import type { Call, MongoCommand } from "./command.ts";

/** They end the use of something. */
const freeNames: ReadonlySet<string> = new Set(["killCursors", "endSessions", "killSessions"]);

/** Throws LIMIT_EXCEEDED. Handshakes, logins and pings are never refused. */
export function admitCall(call: Call, command: MongoCommand, limits: Limits): void {
  const { name, rights, endsTransaction = false } = command;
  if (rights === "login" || endsTransaction || freeNames.has(name)) return;
  const { account, seat } = call.client;
  const place = { account, namespaces: namespacesOf(call, command) };
  const amounts = { requests: 1, bytes: call.args.bytes };
  // Drivers give a cursor up at an error: a long result could never be read.
  if (name === "getMore") limits.charge(place, amounts);
  else limits.admit({ ...place, amounts, seat, batch: call.session.transaction });
}

/** bulkWrite is sent to "admin", and names its databases. */
function namespacesOf(call: Call, { name, rights }: MongoCommand): readonly string[] {
  if (name !== "bulkWrite" || typeof rights === "string") return [call.args.database];
  const names = new Set(rights(call).flatMap(({ namespaces }) => namespaces));
  return [...names].map((each) => Buffer.from(each, "latin1").toString());
}
