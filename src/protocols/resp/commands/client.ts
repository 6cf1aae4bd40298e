/** Implements CLIENT, which configures this connection and manages other connections. */
import type { Client } from "../../clients.ts";
import { parseClientFilter } from "../client-filters.ts";
import type { ClientFilter } from "../client-filters.ts";
import { formatClientInfo } from "../client-line.ts";
import type { RespClient } from "../command.ts";
import { notAnIntegerError, ReplyError, syntaxError } from "../reply-error.ts";
import type { ReplyWriter } from "../reply-writer.ts";
import { defineSubcommands } from "../subcommands.ts";
import type { SubcommandDefinitions } from "../subcommands.ts";
import { defineCommands, isKeyword, keyArgumentAt } from "./arguments.ts";
import { validateClientName } from "./connection.ts";
import { trackingSubcommands } from "./tracking.ts";

const subcommands: SubcommandDefinitions = {
  id: {
    arity: 2,
    summary: "Returns the id of the connection",
    run: (client, _args, reply) => reply.integer(client.id),
  },
  info: {
    arity: 2,
    summary: "Describes this connection",
    run: (client, _args, reply) => {
      reply.verbatim(
        `${formatClientInfo(client, client.server.clients.hasExclusiveTransaction)}\n`,
      );
    },
  },
  list: { route: "all", arity: -2, summary: "Describes all connections", run: list },
  kill: { route: "all", arity: -3, summary: "Closes connections", run: kill },
  getname: {
    arity: 2,
    summary: "Returns the name of the connection",
    run: ({ name }, _args, reply) => (name === "" ? reply.null() : reply.text(name)),
  },
  setname: {
    arity: 3,
    summary: "Sets the name of the connection",
    run: (client, [name], reply) => {
      client.name = validateClientName(String(name));
      reply.ok();
    },
  },
  setinfo: { arity: 4, summary: "Sets the client library's name", run: setInfo },
  "no-evict": {
    arity: 3,
    summary: "Has no effect: no connection is evicted",
    run: (client, [value], reply) => {
      client.noEvict = onOff(value);
      reply.ok();
    },
  },
  "no-touch": {
    arity: 3,
    summary: "Reads keys without updating their access time",
    run: (client, [value], reply) => {
      client.noTouch = onOff(value);
      reply.ok();
    },
  },
  reply: { arity: 3, summary: "Chooses which replies are sent", run: replyMode },
  pause: {
    route: "all",
    arity: -3,
    summary: "Suspends commands for some milliseconds",
    run: pause,
  },
  unpause: {
    route: "all",
    arity: 2,
    summary: "Ends CLIENT PAUSE",
    run: ({ server }, _args, reply) => {
      server.clients.pause.end();
      reply.ok();
    },
  },
  unblock: {
    route: "all",
    arity: -3,
    summary: "Unblocks a client's blocking command, with a timeout or an error",
    run: unblock,
  },
  ...trackingSubcommands,
};

export const clientCommands = defineCommands(
  { group: "connection" },
  {
    client: {
      runsOnFollower: true,
      flags: ["noscript", "loading", "stale"],
      since: "2.4.0",
      summary: "Lists, configures and closes connections",
      ...defineSubcommands("client", subcommands),
    },
  },
);

function list({ server }: RespClient, args: readonly Buffer[], reply: ReplyWriter): void {
  const { clients } = server;
  const { hasExclusiveTransaction: isHeld } = clients;
  const filters: ClientFilter[] = [];
  if (isKeyword(args[0], "ID") && args.length > 2) {
    const ids = new Set(args.slice(1).map((arg) => clientId(String(arg))));
    filters.push(({ id }) => ids.has(id));
  } else {
    if (args.length % 2 !== 0) throw syntaxError();
    for (let at = 0; at < args.length; at += 2) {
      const value = String(args[at + 1]);
      if (isKeyword(args[at], "ID")) clientId(value);
      filters.push(parseClientFilter(String(args[at]), value));
    }
  }
  const chosen = clients.all.filter((each) => filters.every((filter) => filter(each)));
  reply.verbatim(chosen.map((each) => `${formatClientInfo(each, isHeld)}\n`).join(""));
}

function clientId(text: string): number {
  if (/^[1-9]\d{0,14}$/.test(text)) return Number(text);
  throw new ReplyError("ERR Invalid client ID");
}

function kill(client: RespClient, args: readonly Buffer[], reply: ReplyWriter): void {
  const texts = args.map(String);
  const { all } = client.server.clients;
  if (texts.length === 1) {
    // Several clients can match: gRPC calls and HTTP requests share the address of their
    // connection.
    const victims = all.filter(({ remoteAddress }) => remoteAddress === texts[0]);
    if (victims.length === 0) throw new ReplyError("ERR No such client");
    for (const victim of victims) end(client, victim);
    reply.ok();
    return;
  }
  if (texts.length % 2 !== 0) throw syntaxError();
  const filters: ClientFilter[] = [];
  let skipMe = true;
  for (let at = 0; at < texts.length; at += 2) {
    const value = texts[at + 1] ?? "";
    if (isKeyword(args[at], "USER")) checkUser(client, keyArgumentAt(args, at + 1));
    if (isKeyword(args[at], "SKIPME")) skipMe = yesNo(value);
    else filters.push(parseClientFilter(texts[at] ?? "", value));
  }
  const victims = all.filter((each) => filters.every((filter) => filter(each)));
  const killed = victims.filter((each) => !(skipMe && each === client));
  for (const victim of killed) end(client, victim);
  reply.integer(killed.length);
}

/** Throws for an unknown user, so that a typo does not look like a user without connections. */
function checkUser({ server }: RespClient, name: string): void {
  if (server.engine.users.find(name) !== undefined) return;
  throw new ReplyError(`ERR No such user '${Buffer.from(name, "latin1").toString("utf8")}'`);
}

/** A client that kills itself still gets its reply. */
function end(client: RespClient, victim: Client): void {
  if (victim === client) client.connection.closeAfterReplies();
  else victim.end();
}

function yesNo(text: string): boolean {
  if (/^yes$/i.test(text)) return true;
  if (/^no$/i.test(text)) return false;
  throw syntaxError();
}

function onOff(value: Buffer | undefined): boolean {
  const text = String(value);
  if (/^on$/i.test(text)) return true;
  if (/^off$/i.test(text)) return false;
  throw syntaxError();
}

function setInfo(client: RespClient, args: readonly Buffer[], reply: ReplyWriter): void {
  const attribute = String(args[0]);
  const value = String(args[1]);
  const name = attribute.toLowerCase();
  if (name !== "lib-name" && name !== "lib-ver") {
    throw new ReplyError(`ERR Unrecognized option '${attribute}'`);
  }
  if (!/^[!-~]*$/.test(value)) {
    throw new ReplyError(`ERR ${name} cannot contain spaces, newlines or special characters.`);
  }
  if (name === "lib-name") client.libraryName = value;
  else client.libraryVersion = value;
  reply.ok();
}

function replyMode(client: RespClient, [mode]: readonly Buffer[], reply: ReplyWriter): void {
  switch (String(mode).toLowerCase()) {
    case "on":
      client.replyMode = "on";
      reply.ok();
      break;
    case "off":
      client.replyMode = "off";
      break;
    case "skip":
      if (client.replyMode !== "off") client.replyMode = "skip-next";
      break;
    default:
      throw syntaxError();
  }
}

function pause({ server }: RespClient, args: readonly Buffer[], reply: ReplyWriter): void {
  const mode = String(args[1] ?? "all").toLowerCase();
  if (args.length > 2) throw syntaxError();
  if (mode !== "all" && mode !== "write") {
    throw new ReplyError("ERR CLIENT PAUSE mode must be WRITE or ALL");
  }
  const text = String(args[0]);
  if (!/^-?\d{1,15}$/.test(text)) {
    throw new ReplyError("ERR timeout is not an integer or out of range");
  }
  if (Number(text) < 0) throw new ReplyError("ERR timeout is negative");
  server.clients.pause.start(Number(text), mode === "write");
  reply.ok();
}

function unblock({ server }: RespClient, args: readonly Buffer[], reply: ReplyWriter): void {
  const why = String(args[1] ?? "timeout").toLowerCase();
  if (why !== "timeout" && why !== "error") {
    throw new ReplyError("ERR CLIENT UNBLOCK reason should be TIMEOUT or ERROR");
  }
  if (!/^-?\d{1,15}$/.test(String(args[0]))) throw notAnIntegerError();
  const cancelWait = server.clients.get(Number(args[0]))?.cancelWait;
  cancelWait?.(why);
  reply.integer(cancelWait === undefined ? 0 : 1);
}
