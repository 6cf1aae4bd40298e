/** Implements CLIENT TRACKING and its related subcommands, which support client-side caching. */
import { keyFromBytes } from "../../../base/key.ts";
import type { Key } from "../../../base/key.ts";
import { ClientTracking } from "../client-tracking.ts";
import type { RespClient, ClientTrackingState, ClientTrackingOptions } from "../command.ts";
import { notAnIntegerError, ReplyError, syntaxError } from "../reply-error.ts";
import type { ReplyWriter } from "../reply-writer.ts";
import type { SubcommandDefinitions } from "../subcommands.ts";
import { upperCaseArgumentAt } from "./arguments.ts";

/** The maximum number of tracked prefixes per client. */
const PREFIXES_MAX = 1_000;

/**
 * REDIRECT cannot work on a follower: connections get new ids when it forwards them to the leader.
 */
const redirectOnFollowerError = "ERR REDIRECT needs connections to the leader: see CLUSTER NODES";

/**
 * Returns the error for tracking with READONLY. A follower's reads may be stale, and replicated
 * changes cause no invalidations.
 */
export function trackingWithReadonlyError(): ReplyError {
  return new ReplyError("ERR CLIENT TRACKING is not possible with READONLY: reads may be stale");
}

export const trackingSubcommands: SubcommandDefinitions = {
  tracking: {
    route: "shared",
    arity: -3,
    summary: "Notifies the client when keys that it caches change",
    run: tracking,
  },
  caching: {
    arity: 3,
    summary: "Sets whether the keys of the next command are tracked",
    run: caching,
  },
  getredir: {
    arity: 2,
    summary: "Returns the id of the client that is notified; 0 if itself, -1 if none",
    run: (client, _args, reply) => reply.integer(client.tracking?.options.redirect ?? -1),
  },
  trackinginfo: {
    arity: 2,
    summary: "Returns the options of CLIENT TRACKING",
    run: trackingInfo,
  },
};

function tracking(client: RespClient, args: readonly Buffer[], reply: ReplyWriter): void {
  const mode = upperCaseArgumentAt(args, 0);
  const words = parseOptions(client, args.slice(1));
  if (mode !== "ON" && mode !== "OFF") throw syntaxError();
  if (mode === "OFF") {
    client.tracking?.end();
    client.tracking = undefined;
  } else {
    const options = validateOptions(words, client.tracking?.options);
    if (client.server.leader !== undefined) {
      if (client.readsOld) throw trackingWithReadonlyError();
      if (options.redirect !== 0) throw new ReplyError(redirectOnFollowerError);
    }
    if (client.tracking === undefined) client.tracking = new ClientTracking(client, options);
    else client.tracking.options = options;
  }
  reply.ok();
}

interface ParsedOptions {
  redirect: number;
  isBroadcast: boolean;
  skipsOwn: boolean;
  readonly choices: Set<"optin" | "optout">;
  readonly prefixes: Key[];
}

function parseOptions({ server }: RespClient, args: readonly Buffer[]): ParsedOptions {
  const choices = new Set<"optin" | "optout">();
  const words: ParsedOptions = {
    redirect: 0,
    isBroadcast: false,
    skipsOwn: false,
    choices,
    prefixes: [],
  };
  for (let at = 0; at < args.length; at++) {
    const word = upperCaseArgumentAt(args, at);
    const value = args[at + 1];
    if (word === "BCAST") words.isBroadcast = true;
    else if (word === "NOLOOP") words.skipsOwn = true;
    else if (word === "OPTIN") choices.add("optin");
    else if (word === "OPTOUT") choices.add("optout");
    else if (word === "PREFIX" && value !== undefined) {
      words.prefixes.push(keyFromBytes(value));
      at++;
    } else if (word === "REDIRECT" && value !== undefined) {
      if (words.redirect !== 0) {
        throw new ReplyError("ERR A client can only redirect to a single other client");
      }
      words.redirect = clientId(String(value));
      const isElsewhere = server.routing?.isRemoteClient(words.redirect) === true;
      if (server.clients.get(words.redirect) === undefined && !isElsewhere) {
        throw new ReplyError("ERR The client ID you want redirect to does not exist");
      }
      at++;
    } else {
      throw syntaxError();
    }
  }
  return words;
}

function clientId(text: string): number {
  if (/^-?\d{1,15}$/.test(text)) return Number(text);
  throw notAnIntegerError();
}

/** Validates the options against each other and against the options that are already active. */
function validateOptions(
  words: ParsedOptions,
  before: ClientTrackingOptions | undefined,
): ClientTrackingOptions {
  const { redirect, isBroadcast, skipsOwn, choices, prefixes } = words;
  const [choice] = choices;
  const off =
    "before disabling tracking for this client, and then re-enabling it with a different mode.";
  if (!isBroadcast && prefixes.length > 0) {
    throw new ReplyError("ERR PREFIX option requires BCAST mode to be enabled");
  }
  if (before !== undefined && isBroadcast !== (before.prefixes !== undefined)) {
    throw new ReplyError(`ERR You can't switch BCAST mode on/off ${off}`);
  }
  if (isBroadcast && choice !== undefined) {
    throw new ReplyError("ERR OPTIN and OPTOUT are not compatible with BCAST");
  }
  if (choices.size > 1) {
    throw new ReplyError("ERR You can't specify both OPTIN mode and OPTOUT mode");
  }
  if (choice !== undefined && before?.choice !== undefined && choice !== before.choice) {
    throw new ReplyError(`ERR You can't switch OPTIN/OPTOUT mode ${off}`);
  }
  if (!isBroadcast) return { redirect, skipsOwn, choice };
  checkPrefixes(prefixes, (before?.prefixes ?? []).toSorted());
  return { redirect, skipsOwn, prefixes: prefixes.length === 0 ? [""] : prefixes };
}

/** Throws if there are too many prefixes, or if a key could match more than one of them. */
function checkPrefixes(prefixes: readonly Key[], known: readonly Key[]): void {
  if (prefixes.length + known.length > PREFIXES_MAX) {
    throw new ReplyError(`ERR A client can track at most ${PREFIXES_MAX} prefixes`);
  }
  for (const [at, prefix] of prefixes.entries()) {
    const isClose = (other: Key): boolean => other.startsWith(prefix) || prefix.startsWith(other);
    const old = known.find(isClose);
    const given = prefixes.slice(at + 1).find(isClose);
    if (old === undefined && given === undefined) continue;
    const other =
      old === undefined ? `another provided prefix '${given}'` : `an existing prefix '${old}'`;
    throw new ReplyError(
      `ERR Prefix '${prefix}' overlaps with ${other}. ` +
        "Prefixes for a single client must not overlap.",
    );
  }
}

function caching(client: RespClient, args: readonly Buffer[], reply: ReplyWriter): void {
  const { tracking: now } = client;
  if (now === undefined) {
    throw new ReplyError(
      "ERR CLIENT CACHING can be called only when the client is in tracking mode with OPTIN or " +
        "OPTOUT mode enabled",
    );
  }
  const word = upperCaseArgumentAt(args, 0);
  if (word !== "YES" && word !== "NO") throw syntaxError();
  const needed = word === "YES" ? "optin" : "optout";
  if (now.options.choice !== needed) {
    const mode = `tracking is enabled in ${needed.toUpperCase()} mode`;
    throw new ReplyError(`ERR CLIENT CACHING ${word} is only valid when ${mode}.`);
  }
  now.isChosen = true;
  reply.ok();
}

function trackingInfo(client: RespClient, _args: readonly Buffer[], reply: ReplyWriter): void {
  const { tracking: now } = client;
  const flags = now === undefined ? ["off"] : flagsOf(now);
  const prefixes = (now?.options.prefixes ?? []).toSorted();
  reply.map(3);
  reply.text("flags");
  reply.set(flags.length);
  for (const flag of flags) reply.text(flag);
  reply.text("redirect");
  reply.integer(now?.options.redirect ?? -1);
  reply.text("prefixes");
  reply.binaries(prefixes);
}

function flagsOf({ options, isChosen, isBroken }: ClientTrackingState): readonly string[] {
  const { prefixes, choice, skipsOwn } = options;
  const chosen = choice === "optin" ? "caching-yes" : "caching-no";
  return [
    "on",
    ...(prefixes === undefined ? [] : ["bcast"]),
    ...(choice === undefined ? [] : [choice]),
    ...(isChosen ? [chosen] : []),
    ...(skipsOwn ? ["noloop"] : []),
    ...(isBroken ? ["broken_redirect"] : []),
  ];
}
