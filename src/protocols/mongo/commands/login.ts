/**
 * Implements saslStart, saslContinue and logout. Clients authenticate with SCRAM-SHA-256, as the
 * same users that the other protocols use.
 */
import { Binary, bsonDocumentFromFields } from "../../../bson/types.ts";
import type { BsonDocument, BsonValue } from "../../../bson/types.ts";
import { mqlError } from "../../../mql/mql-error.ts";
import type { MongoClient } from "../client.ts";
import type { CommandDefinitions } from "../command.ts";
import { authenticationFailedError, ScramConversation } from "../login/scram-conversation.ts";
import { FieldReader } from "../request/fields.ts";

const mechanism = "SCRAM-SHA-256";

/** Starts a SCRAM conversation, for saslStart or for speculative authentication in hello. */
export async function startScramLogin(
  client: MongoClient,
  fields: FieldReader,
): Promise<BsonDocument> {
  const wanted = fields.text("mechanism");
  if (wanted !== mechanism) {
    const text = `Received authentication for mechanism ${wanted} which is not enabled`;
    throw mqlError("MechanismUnavailable", text);
  }
  const options = FieldReader.of("saslStart.options", fields.document("options") ?? new Map());
  client.login = undefined;
  const login = await ScramConversation.start(payloadOf(fields), {
    users: client.server.engine.users,
    random: client.server.random,
    client: client.remoteAddress,
    isShort: options.flag("skipEmptyExchange") === true,
  });
  client.login = login;
  return conversation(login.serverFirst, false);
}

async function continueLogin(client: MongoClient, fields: FieldReader): Promise<BsonDocument> {
  const { login } = client;
  if (login === undefined || fields.count("conversationId") !== login.id) {
    throw mqlError("ProtocolError", "No SASL session state found");
  }
  if (login.account !== undefined) {
    client.login = undefined;
    client.logInAs(login.account);
    return conversation("", true);
  }
  try {
    const { account, payload } = await login.finish(payloadOf(fields));
    if (!login.isShort) {
      login.account = account;
      return conversation(payload, false);
    }
    client.login = undefined;
    client.logInAs(account);
    return conversation(payload, true);
  } catch (error) {
    client.login = undefined;
    throw error;
  }
}

function conversation(payload: string, done: boolean): BsonDocument {
  return bsonDocumentFromFields({
    conversationId: 1,
    done,
    payload: new Binary(0, Buffer.from(payload)),
  });
}

/** Returns the SASL payload, which is binary data or, from old clients, a base64 string. */
function payloadOf(fields: FieldReader): string {
  const payload: BsonValue | undefined = fields.value("payload");
  if (payload instanceof Binary) return payload.bytes.toString("utf8");
  if (typeof payload === "string") return Buffer.from(payload, "base64").toString("utf8");
  throw authenticationFailedError();
}

export const loginCommands: CommandDefinitions = {
  saslStart: {
    takes: ["mechanism", "payload", "options", "autoAuthorize"],
    operations: "login",
    run: ({ client, args }) => startScramLogin(client, args),
  },
  saslContinue: {
    takes: ["conversationId", "payload"],
    operations: "login",
    run: ({ client, args }) => continueLogin(client, args),
  },
  logout: {
    takes: [],
    operations: "login",
    run({ client }) {
      client.logout();
      return new Map();
    },
  },
};
