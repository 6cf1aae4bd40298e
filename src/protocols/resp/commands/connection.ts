/** Implements the connection commands PING, ECHO, HELLO, AUTH, QUIT, RESET and SELECT. */
import { keyFromBytes } from "../../../base/key.ts";
import { tryOrUndefined } from "../../../base/or-undefined.ts";
import { defaultUserName } from "../../../engine/auth/user-store.ts";
import { numberedDatabasePath } from "../../../models/namespaces/databases.ts";
import { enforceUserConnectionLimit } from "../enforce-limits.ts";
import { formatClientInfo } from "../client-line.ts";
import type { RespClient } from "../command.ts";
import { parseDatabaseIndexAt } from "../database-arguments.ts";
import { waitIfSubscribed } from "../messages.ts";
import { arityError, ReplyError, syntaxError } from "../reply-error.ts";
import type { ReplyWriter } from "../reply-writer.ts";
import { redisVersion } from "../versions.ts";
import { defineCommands } from "./arguments.ts";

export const connectionCommands = defineCommands(
  { group: "connection" },
  {
    ping: {
      runsOnFollower: true,
      arity: -1,
      flags: ["fast", "when-subscribed"],
      since: "1.0.0",
      summary: "Returns PONG, or the argument",
      run: ping,
    },
    echo: {
      runsOnFollower: true,
      arity: 2,
      flags: ["fast"],
      since: "1.0.0",
      summary: "Returns the argument",
      run: (_client, [message], reply) => reply.bulkOrNull(message),
    },
    hello: {
      runsOnFollower: true,
      arity: -1,
      flags: ["noscript", "loading", "stale", "fast", "no-auth"],
      since: "6.0.0",
      summary: "Selects the protocol version, authenticates and names the connection",
      prepare: (client, args) => verify(client, helloLogin(args)),
      run: hello,
    },
    auth: {
      runsOnFollower: true,
      arity: -2,
      flags: ["noscript", "loading", "stale", "fast", "no-auth"],
      since: "1.0.0",
      summary: "Authenticates the connection",
      prepare: (client, args) => verify(client, args.length > 2 ? undefined : loginOf(args)),
      run: auth,
    },
    quit: {
      runsOnFollower: true,
      arity: -1,
      flags: ["noscript", "loading", "stale", "fast", "no-auth", "when-subscribed"],
      since: "1.0.0",
      summary: "Closes the connection",
      prepare: waitIfSubscribed,
      run: (client, _args, reply) => {
        reply.ok();
        client.connection.closeAfterReplies();
      },
    },
    reset: {
      runsOnFollower: true,
      arity: 1,
      flags: ["noscript", "loading", "stale", "fast", "no-auth", "when-subscribed"],
      since: "6.2.0",
      summary: "Resets the connection to its initial state",
      prepare: waitIfSubscribed,
      run: (client, _args, reply) => {
        client.reset();
        setVersion(client, reply, 2);
        reply.simple("RESET");
      },
    },
    select: {
      runsOnFollower: true,
      arity: 2,
      flags: ["loading", "stale", "fast"],
      since: "1.0.0",
      summary: "Selects one of the 16 databases of the namespace",
      run: select,
    },
  },
);

function ping(client: RespClient, args: readonly Buffer[], reply: ReplyWriter): void {
  const [message] = args;
  if (args.length > 1) throw arityError("ping");
  if (client.version === 2 && !client.subscriptions.isEmpty) {
    // Subscribed RESP2 clients expect the reply in the format of a pub/sub message.
    reply.value(["pong", message ?? ""]);
    return;
  }
  if (message === undefined) reply.pong();
  else reply.bulk(message);
}

function select({ session }: RespClient, args: readonly Buffer[], reply: ReplyWriter): void {
  const name = numberedDatabasePath(session.namespaceName, parseDatabaseIndexAt(args, 0));
  if (name !== session.namespaceName) session.enterNamespace(name);
  reply.ok();
}

function auth(client: RespClient, args: readonly Buffer[], reply: ReplyWriter): void {
  if (args.length > 2) throw syntaxError();
  const { user, password } = loginOf(args);
  if (args.length === 1 && client.server.engine.users.default.access.state.noPassword) {
    throw new ReplyError(
      "ERR AUTH <password> called without any password configured for the default user. " +
        "Are you sure your configuration is correct?",
    );
  }
  authenticate(client, user, password);
  enforceUserConnectionLimit(client);
  reply.ok();
}

interface Login {
  readonly user: string;
  readonly password: string;
}

/** Parses the arguments of AUTH: [user] password. */
function loginOf(args: readonly Buffer[]): Login {
  const [first = "", second] = args.map(keyFromBytes);
  return second === undefined
    ? { user: defaultUserName, password: first }
    : { user: first, password: second };
}

/** Extracts the credentials from HELLO. Invalid arguments are left for the handler to report. */
function helloLogin(args: readonly Buffer[]): Login | undefined {
  const given = tryOrUndefined(() => helloOptions(args.slice(1)));
  return given?.password === undefined ? undefined : { user: given.user, password: given.password };
}

/** Verifies a password asynchronously, so that authenticate() can then run synchronously. */
function verify(client: RespClient, login: Login | undefined): Promise<void> | undefined {
  const { users } = client.server.engine;
  return login && users.verify(login.user, login.password, client.remoteAddress);
}

/** Logs the client in, or throws WRONGPASS. */
function authenticate(client: RespClient, user: string, password: string): void {
  const { users } = client.server.engine;
  const account = users.authenticate(user, password);
  if (account === undefined) {
    client.server.accessLog.add({
      reason: "auth",
      context: "toplevel",
      object: "AUTH",
      user,
      client: formatClientInfo(client, client.server.clients.hasExclusiveTransaction),
      at: client.server.clock.now(),
    });
    throw new ReplyError("WRONGPASS invalid username-password pair or user is disabled.");
  }
  client.authenticated = true;
  client.switchUser(account);
}

function hello(client: RespClient, args: readonly Buffer[], reply: ReplyWriter): void {
  const version = helloVersion(client, args[0]);
  const options = helloOptions(args.slice(1));
  if (options.password !== undefined) authenticate(client, options.user, options.password);
  if (!client.authenticated) {
    throw new ReplyError(
      "NOAUTH HELLO must be called with the client already authenticated, otherwise the HELLO " +
        "<proto> AUTH <user> <pass> option can be used to authenticate the client and select " +
        "the RESP protocol version at the same time",
    );
  }
  if (options.name !== undefined) client.name = validateClientName(options.name);
  setVersion(client, reply, version);
  if (options.password !== undefined) enforceUserConnectionLimit(client);
  reply.value({
    server: "cronosdb",
    version: redisVersion,
    proto: version,
    id: client.id,
    mode: "cluster",
    role: client.server.leader === undefined ? "master" : "replica",
    modules: [],
  });
}

function helloVersion(client: RespClient, argument: Buffer | undefined): 2 | 3 {
  if (argument === undefined) return client.version;
  const text = String(argument);
  if (!/^-?\d{1,18}$/.test(text)) {
    throw new ReplyError("ERR Protocol version is not an integer or out of range");
  }
  if (text === "2") return 2;
  if (text === "3") return 3;
  throw new ReplyError("NOPROTO unsupported protocol version");
}

interface HelloOptions {
  user: string;
  password: string | undefined;
  name: string | undefined;
}

function helloOptions(args: readonly Buffer[]): HelloOptions {
  const options: HelloOptions = { user: defaultUserName, password: undefined, name: undefined };
  for (let at = 0; at < args.length;) {
    const option = String(args[at]);
    const left = args.length - at - 1;
    if (/^auth$/i.test(option) && left >= 2) {
      options.user = keyFromBytes(args[at + 1] as Buffer);
      options.password = keyFromBytes(args[at + 2] as Buffer);
      at += 3;
    } else if (/^setname$/i.test(option) && left >= 1) {
      options.name = String(args[at + 1]);
      at += 2;
    } else {
      throw new ReplyError(`ERR Syntax error in HELLO option '${option}'`);
    }
  }
  return options;
}

function setVersion(client: RespClient, reply: ReplyWriter, version: 2 | 3): void {
  client.version = version;
  reply.version = version;
}

/** Throws for a name with blanks or control characters: CLIENT LIST could not show it. */
export function validateClientName(name: string): string {
  if (/^[!-~]*$/.test(name)) return name;
  throw new ReplyError("ERR Client names cannot contain spaces, newlines or special characters.");
}
