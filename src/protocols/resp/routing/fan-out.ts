/** Runs a command on all shards or in all processes, and merges the replies. */
import { must } from "../../../base/assert.ts";
import { globPrefix } from "../../../base/glob.ts";
import { compareKeys } from "../../../base/key.ts";
import type { Key } from "../../../base/key.ts";
import { tryOrUndefined } from "../../../base/or-undefined.ts";
import { forEachInSteps, sortInSteps } from "../../../base/steps.ts";
import type { Steps } from "../../../base/steps.ts";
import { META_SHARD } from "../../../cluster/slot-map.ts";
import { allSettledOrThrow } from "../../../engine/common/all-settled-or-throw.ts";
import type { Session } from "../../../engine/sessions/session.ts";
import { runInSlices } from "../../../ports/run-slice.ts";
import type { KeyListSlice } from "../../../sharding/transactions/key-operations.ts";
import {
  LockPlan,
  listKeysAcrossShards,
  repeatAfterNamespaceChange,
  tryReadOnSnapshot,
} from "../../../sharding/keys/several-keys.ts";
import { keyTypeCodes } from "../../../models/keys/header.ts";
import type { RespClient, ParsedCommand } from "../command.ts";
import { cacheParameters } from "../commands/cache-settings.ts";
import { latencyReports } from "../commands/diagnostics.ts";
import { matchesScanOptions, parseScanRequest } from "../commands/scan.ts";
import { ReplyWriter } from "../reply-writer.ts";
import { writeBinaries } from "../sliced-commands.ts";
import { parseErrorReply } from "../transaction-failure.ts";
import { mergeInfoReplies } from "./merge-info.ts";
import { gatherLatencyEvents, mergeLatencyHistograms } from "./merge-latency.ts";
import type { RoutingContext } from "./routing-context.ts";
import { isWriteCommand, fullCommandName } from "./command-routes.ts";
import {
  bulkReplyPayload,
  findFirstErrorReply,
  replyElements,
  splitReplyElements,
  parseReplyHeaderNumber,
} from "./read-reply.ts";

interface Merging {
  readonly replies: readonly Buffer[];
  readonly args: readonly Buffer[];
  readonly client: RespClient;
}

type Merge = (reply: ReplyWriter, merging: Merging) => void;

const zero = Buffer.from(":0\r\n");

const first: Merge = (reply, { replies }) => reply.raw(replies[0] as Buffer);

const sum: Merge = (reply, { replies }) => {
  reply.integer(replies.reduce((total, each) => total + parseReplyHeaderNumber(each), 0));
};

/** The merge function of each command. Unlisted commands use the first reply. */
const merges: Readonly<Record<string, Merge>> = {
  dbsize: sum,
  getapproximatesize: sum,
  "client|unblock": sum,
  "slowlog|len": sum,
  "latency|histogram": (reply, { replies }) => mergeLatencyHistograms(reply, replies),
  "client|kill": (reply, merging) => (merging.args.length === 2 ? first : sum)(reply, merging),
  "client|list": (reply, { replies }) => reply.verbatim(replies.map(bulkReplyPayload).join("")),
  info: (reply, { replies }) =>
    reply.verbatim(mergeInfoReplies(replies.map((each) => String(bulkReplyPayload(each))))),
  "memory|stats": (reply, { replies }) => {
    const all = replies.map(splitReplyElements);
    const [names = []] = all;
    reply.map(names.length / 2);
    for (let at = 0; at < names.length; at += 2) {
      reply.raw(names[at] as Buffer);
      reply.integer(
        all.reduce((total, items) => total + parseReplyHeaderNumber(items[at + 1] ?? zero), 0),
      );
    }
  },
  randomkey: (reply, { replies, client }) => {
    const found = replies.filter((each) => parseReplyHeaderNumber(each) >= 0);
    const { random } = client.session.keys().watcher;
    reply.raw(found[random.below(Math.max(1, found.length))] ?? (replies[0] as Buffer));
  },
  "slowlog|get": (reply, { replies, args }) => {
    const timeOf = (entry: Buffer): number =>
      parseReplyHeaderNumber(splitReplyElements(entry)[1] as Buffer);
    const all = replies.flatMap(splitReplyElements).sort((a, b) => timeOf(b) - timeOf(a));
    const count = Number(String(args[1] ?? 10));
    const shown = count < 0 ? all : all.slice(0, count);
    reply.array(shown.length);
    for (const entry of shown) reply.raw(entry);
  },
};

/** Runs a command that covers the whole keyspace, such as DBSIZE, on all shards that have keys. */
export async function runOnAllShards(
  routingContext: RoutingContext,
  command: ParsedCommand,
  reply: ReplyWriter,
): Promise<void> {
  if (command.spec.name === "scan") return scan(routingContext, command.args, reply);
  const { coordinator, client } = routingContext;
  const isWrite = isWriteCommand(command);
  const run = async (shards: readonly number[]): Promise<Buffer[]> => {
    for (const shard of shards) coordinator.use(shard, isWrite);
    // Wait for all shards, or a part that is still pending at rollback would run outside the
    // transaction.
    const all = await allSettledOrThrow(
      shards.map((shard) => routingContext.runOnShard(shard, command)),
    );
    const failed = all.filter((each) => findFirstErrorReply([each]) !== undefined);
    // Abort an enclosing MULTI or BEGIN, which would otherwise commit the successful parts.
    if (isWrite && failed.length > 0 && failed.length < all.length) {
      coordinator.fail(parseErrorReply(failed[0] as Buffer));
    }
    throwIfError(all);
    return all;
  };
  const runLocked = (): Promise<Buffer[]> => {
    const plan = new LockPlan(coordinator).addAll();
    plan.isWrite = isWrite;
    return plan.atomically(() => run(plan.shards));
  };
  const isKeys = command.spec.name === "keys";
  // RANDOMKEY can take as long as KEYS, because it may have to skip all expired keys.
  const isLongRead = isKeys || command.spec.name === "randomkey";
  const readKeys = async () => (await tryReadOnSnapshot(coordinator, run)) ?? runLocked();
  const replies = await repeatAfterNamespaceChange(coordinator, () =>
    isLongRead ? inOneNamespace(client.session, readKeys) : runLocked(),
  );
  if (isKeys)
    return reply.raw(await runInSlices(mergeKeyLists(replies), client.session.sliceClock));
  return (merges[command.spec.name] ?? first)(reply, { replies, args: command.args, client });
}

/** Each shard has a copy of the namespaces, and would resolve a name differently during a move. */
async function inOneNamespace<T>(session: Session, read: () => Promise<T>): Promise<T> {
  const { assumed, namespaceName: name } = session;
  const id = tryOrUndefined(() => session.namespace.id);
  if (id !== undefined) session.assumed ??= { name, id };
  try {
    return await read();
  } finally {
    session.assumed = assumed;
  }
}

/** Merges the replies to KEYS into one sorted reply. */
function* mergeKeyLists(replies: readonly Buffer[]): Steps<Buffer> {
  const keys: Key[] = [];
  for (const each of replies) {
    yield* forEachInSteps(replyElements(each), (item) => {
      keys.push(bulkReplyPayload(item).toString("latin1"));
      return item.length;
    });
  }
  const merged = new ReplyWriter();
  merged.array(keys.length);
  yield* writeBinaries(merged, yield* sortInSteps(keys, compareKeys));
  return must(merged.take());
}

/**
 * Runs a command in every process. Processes that are down are skipped, as they have no clients.
 */
export async function runInAllProcesses(
  routingContext: RoutingContext,
  command: ParsedCommand,
  reply: ReplyWriter,
): Promise<void> {
  const { client } = routingContext;
  const name = fullCommandName(command);
  if (name === "config|set") return configure(routingContext, command, reply);
  if (name in latencyReports) return reportLatency(routingContext, command, reply);
  const replies = await askAllProcesses(routingContext, command);
  (merges[name] ?? first)(reply, { replies, args: command.args, client });
}

async function askAllProcesses(
  routingContext: RoutingContext,
  command: ParsedCommand,
): Promise<Buffer[]> {
  const { links } = routingContext;
  const requests = [links.own, ...links.others].map((shard) =>
    routingContext.runOnShard(shard, command),
  );
  const all = (await Promise.allSettled(requests)).flatMap((each) => {
    return each.status === "fulfilled" ? [each.value] : [];
  });
  // Some errors are expected, because a given client or transaction exists only in some processes.
  const replies = all.filter((each) => findFirstErrorReply([each]) === undefined);
  if (replies.length === 0) throwIfError(all);
  return replies;
}

async function reportLatency(
  routingContext: RoutingContext,
  command: ParsedCommand,
  reply: ReplyWriter,
): Promise<void> {
  const { clock, clients } = routingContext.client.server;
  const ask = (...words: string[]): Promise<Buffer[]> =>
    askAllProcesses(routingContext, { ...command, args: words.map((word) => Buffer.from(word)) });
  const latency = await gatherLatencyEvents(ask, clock);
  latency.thresholdMs = clients.latency.thresholdMs;
  // This checks the arguments, and makes RESET take effect.
  await askAllProcesses(routingContext, command);
  must(latencyReports[fullCommandName(command)])({ latency, clock }, command.args.slice(1), reply);
}

/** Runs CONFIG SET everywhere. The meta shard validates the values, and alone stores those that are rows. */
async function configure(
  routingContext: RoutingContext,
  command: ParsedCommand,
  reply: ReplyWriter,
): Promise<void> {
  await routingContext.links.whenUp(META_SHARD);
  throwIfError([await routingContext.runOnShard(META_SHARD, command)]);
  const words = command.args.slice(1).map(String);
  const settings = words.flatMap((name, at) => {
    const isStored =
      name.toLowerCase() === "requirepass" || cacheParameters.has(name.toLowerCase());
    return at % 2 === 0 && !isStored ? [[name.toLowerCase(), words[at + 1] ?? ""] as const] : [];
  });
  await routingContext.shared.configure(settings);
  reply.ok();
}

async function scan(
  routingContext: RoutingContext,
  args: readonly Buffer[],
  reply: ReplyWriter,
): Promise<void> {
  const {
    coordinator,
    client: { session },
    shared,
  } = routingContext;
  const { cursor, options } = parseScanRequest(args);
  const { namespace } = session;
  const of = session.keys().space.headers;
  const prefix = globPrefix(options.match ?? "");
  const found: Key[] = [];
  let from: Key | undefined = await shared.placeOf(cursor, of);
  for (let limit = options.count; limit > 0 && from !== undefined;) {
    const { keys, next }: KeyListSlice = await listKeysAcrossShards(coordinator, namespace, {
      prefix,
      from,
      limit,
    });
    for (const { key, type } of keys)
      if (matchesScanOptions(options, key, keyTypeCodes[type])) found.push(key);
    limit -= Math.max(1, keys.length);
    from = next;
  }
  reply.array(2);
  reply.text(from === undefined ? "0" : String(shared.cursors.add(of, from)));
  reply.binaries(found);
}

function throwIfError(replies: readonly Buffer[]): void {
  const error = findFirstErrorReply(replies);
  if (error !== undefined) throw parseErrorReply(error);
}
