/** Implements the commands that start and end sessions, and that commit and abort transactions. */
import { Binary, bsonDocumentFromFields, isArray, isDocument } from "../../../bson/types.ts";
import type { BsonDocument, BsonValue } from "../../../bson/types.ts";
import { toBinaryString } from "../../../engine/auth/binary.ts";
import { receiptSessionKey } from "../../../models/documents/retryable-write-receipts.ts";
import { mqlError } from "../../../mql/mql-error.ts";
import { awaitWithTimeout } from "../../../ports/sleep.ts";
import { declareAdminOperation } from "../access.ts";
import type { CommandCall, CommandDefinitions } from "../command.ts";
import type { MongoServer } from "../mongo-server.ts";
import { FieldReader } from "../request/fields.ts";
import { addIsolationHintToError } from "../sessions/isolation.ts";
import { parseSessionId, sessionIdPrefix, readTransactionNumber } from "../sessions/session-id.ts";
import type { SessionSelection } from "../sessions/session-id.ts";
import type { ClientSession } from "../sessions/client-session.ts";
import { SESSION_TIMEOUT_MINUTES } from "./hello.ts";

/** How long a command waits for another process to end its sessions. */
const REPLY_MS_MAX = 1_000;

const done: BsonDocument = new Map();

function startSession({ client }: CommandCall): BsonDocument {
  const bytes = Buffer.from(client.server.random.bytes(16));
  // Set the version and variant bits of a random (version 4) UUID.
  bytes[6] = ((bytes[6] as number) & 0x0f) | 0x40;
  bytes[8] = ((bytes[8] as number) & 0x3f) | 0x80;
  return bsonDocumentFromFields({
    id: bsonDocumentFromFields({ id: new Binary(4, bytes) }),
    timeoutMinutes: SESSION_TIMEOUT_MINUTES,
  });
}

/** Rolls back the open transactions of the given sessions, and closes their cursors. */
async function endSessions({ args, client }: CommandCall): Promise<BsonDocument> {
  const { documents } = client.server;
  const all = args.array(args.name) ?? args.missing(args.name);
  const ids = all.map((each) => parseSessionId(client, each));
  await endEverywhere(client.server, { ids });
  await documents.dropReceipts(ids.map(receiptSessionKey));
  return done;
}

async function endEverywhere(server: MongoServer, selection: SessionSelection): Promise<void> {
  const { relayLink, clock } = server;
  server.endSessions(selection);
  if (relayLink?.links.supports("lazyTransactions") !== true) return;
  const calls = relayLink.others.map((other) =>
    relayLink.service.call(other, "endSessions", selection),
  );
  await awaitWithTimeout(clock, REPLY_MS_MAX, Promise.allSettled(calls));
}

/** Returns the session and number of the transaction to commit or abort. */
function transactionOf({ args, transaction }: CommandCall): readonly [ClientSession, bigint] {
  if (transaction !== undefined) return [transaction, readTransactionNumber(args)];
  const text = `${args.name} must be run within a transaction: lsid and txnNumber are missing`;
  throw mqlError("NoSuchTransaction", text);
}

function userNameIn(user: BsonValue): string {
  const fields = FieldReader.of("killAllSessions", isDocument(user) ? user : new Map());
  return toBinaryString(fields.text("user") ?? fields.missing("user"));
}

export const sessionCommands: CommandDefinitions = {
  startSession: { takes: [], operations: "user", run: startSession },
  // There is nothing to refresh, because a session id stays usable without being registered.
  refreshSessions: { takes: [], operations: "user", run: () => done },
  endSessions: { takes: [], operations: "user", run: endSessions },
  killSessions: {
    takes: [],
    operations: "user",
    async run(call) {
      const { args, client } = call;
      if (args.array(args.name)?.length !== 0) return endSessions(call);
      await endEverywhere(client.server, { prefixes: [sessionIdPrefix(client)] });
      return done;
    },
  },
  killAllSessions: {
    takes: [],
    operations: declareAdminOperation("client|kill"),
    async run({ args, client }) {
      const users = args.value(args.name);
      const names = isArray(users) ? users.map(userNameIn) : [];
      const prefixes = names.map((name) => sessionIdPrefix({ account: { name } }));
      await endEverywhere(client.server, { prefixes: names.length === 0 ? [""] : prefixes });
      return done;
    },
  },
  commitTransaction: {
    takes: ["recoveryToken"],
    operations: "user",
    endsTransaction: true,
    async run(call) {
      const [session, number] = transactionOf(call);
      await session.commit(number, call.client.server.engine.documents).catch((error: unknown) => {
        throw addIsolationHintToError(error, call.client.server.isolation);
      });
      return done;
    },
  },
  abortTransaction: {
    takes: ["recoveryToken"],
    operations: "user",
    endsTransaction: true,
    run(call) {
      const [session, number] = transactionOf(call);
      session.check(number);
      session.abort();
      return done;
    },
  },
};
