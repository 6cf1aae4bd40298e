/** Runs a command on all shards or in all processes, and merges the replies. */
import { globPrefix } from "../../../base/glob.ts";
import type { Key } from "../../../base/key.ts";
import { META_SHARD } from "../../../cluster/slot-map.ts";
import { allSettledOrThrow } from "../../../engine/common/all-settled-or-throw.ts";
import type { KeyListSlice } from "../../../sharding/transactions/key-operations.ts";
import { LockPlan, listKeysAcrossShards } from "../../../sharding/keys/several-keys.ts";
import { keyTypeCodes } from "../../../models/keys/header.ts";
import type { RespClient, SentCommand } from "../command.ts";
import { matchesScanOptions, parseScanRequest } from "../commands/scan.ts";
import type { ReplyWriter } from "../reply-writer.ts";
import { errorOfReply } from "../transaction-failure.ts";
import { mergeInfo } from "./merge-info.ts";
import type { RoutingContext } from "./routing-context.ts";
import { isWrite, fullCommandName } from "./command-routes.ts";
import { replyBytes, firstError, replyElements, replyNumber } from "./read-reply.ts";

interface Merging {
  readonly replies: readonly Buffer[];
  readonly args: readonly Buffer[];
  readonly client: RespClient;
}

type Merge = (reply: ReplyWriter, merging: Merging) => void;

const zero = Buffer.from(":0\r\n");

const first: Merge = (reply, { replies }) => reply.raw(replies[0] as Buffer);

const sum: Merge = (reply, { replies }) => {
  reply.integer(replies.reduce((total, each) => total + replyNumber(each), 0));
};

/** The merge function of each command. Unlisted commands use the first reply. */
const merges: Readonly<Record<string, Merge>> = {
  dbsize: sum,
  getapproximatesize: sum,
  "client|unblock": sum,
  "slowlog|len": sum,
  "client|kill": (reply, merging) => (merging.args.length === 2 ? first : sum)(reply, merging),
  "client|list": (reply, { replies }) => reply.verbatim(replies.map(replyBytes).join("")),
  info: (reply, { replies }) =>
    reply.verbatim(mergeInfo(replies.map((each) => String(replyBytes(each))))),
  "memory|stats": (reply, { replies }) => {
    const all = replies.map(replyElements);
    const [names = []] = all;
    reply.map(names.length / 2);
    for (let at = 0; at < names.length; at += 2) {
      reply.raw(names[at] as Buffer);
      reply.integer(all.reduce((total, items) => total + replyNumber(items[at + 1] ?? zero), 0));
    }
  },
  keys: (reply, { replies }) => {
    const keys = replies.flatMap(replyElements).map((item) => replyBytes(item).toString("latin1"));
    reply.binaries(keys.sort());
  },
  randomkey: (reply, { replies, client }) => {
    const found = replies.filter((each) => replyNumber(each) >= 0);
    const { random } = client.session.keys().watcher;
    reply.raw(found[random.below(Math.max(1, found.length))] ?? (replies[0] as Buffer));
  },
  "slowlog|get": (reply, { replies, args }) => {
    const timeOf = (entry: Buffer): number => replyNumber(replyElements(entry)[1] as Buffer);
    const all = replies.flatMap(replyElements).sort((a, b) => timeOf(b) - timeOf(a));
    const count = Number(String(args[1] ?? 10));
    const shown = count < 0 ? all : all.slice(0, count);
    reply.array(shown.length);
    for (const entry of shown) reply.raw(entry);
  },
};

/** Runs a command that covers the whole keyspace, such as DBSIZE, on all shards that have keys. */
export async function runOnAllShards(
  parts: RoutingContext,
  command: SentCommand,
  reply: ReplyWriter,
): Promise<void> {
  if (command.spec.name === "scan") return scan(parts, command.args, reply);
  const { coordinator, client } = parts;
  const plan = new LockPlan(coordinator).addAll();
  plan.isWrite = isWrite(command);
  const replies = await plan.atomically(async () => {
    for (const shard of plan.shards) coordinator.use(shard, plan.isWrite);
    // Wait for all shards, or a part that is still pending at rollback would run outside the
    // transaction.
    const all = await allSettledOrThrow(
      plan.shards.map((shard) => parts.runOnShard(shard, command)),
    );
    const failed = all.filter((each) => firstError([each]) !== undefined);
    // Abort an enclosing MULTI or BEGIN, which would otherwise commit the successful parts.
    if (plan.isWrite && failed.length > 0 && failed.length < all.length) {
      coordinator.fail(errorOfReply(failed[0] as Buffer));
    }
    throwIfError(all);
    return all;
  });
  (merges[command.spec.name] ?? first)(reply, { replies, args: command.args, client });
}

/**
 * Runs a command in every process. Processes that are down are skipped, as they have no clients.
 */
export async function runInAllProcesses(
  parts: RoutingContext,
  command: SentCommand,
  reply: ReplyWriter,
): Promise<void> {
  const { links, client } = parts;
  const name = fullCommandName(command);
  if (name === "config|set") return configure(parts, command, reply);
  const asked = [links.own, ...links.others].map((shard) => parts.runOnShard(shard, command));
  const all = (await Promise.allSettled(asked)).flatMap((each) => {
    return each.status === "fulfilled" ? [each.value] : [];
  });
  // Some errors are expected, because a given client or transaction exists only in some processes.
  const replies = all.filter((each) => firstError([each]) === undefined);
  if (replies.length === 0) throwIfError(all);
  (merges[name] ?? first)(reply, { replies, args: command.args, client });
}

/** Runs CONFIG SET everywhere. The meta shard validates the values, and alone stores a password. */
async function configure(
  parts: RoutingContext,
  command: SentCommand,
  reply: ReplyWriter,
): Promise<void> {
  await parts.links.whenUp(META_SHARD);
  throwIfError([await parts.runOnShard(META_SHARD, command)]);
  const words = command.args.slice(1).map(String);
  const settings = words.flatMap((name, at) => {
    const isName = at % 2 === 0 && name.toLowerCase() !== "requirepass";
    return isName ? [[name.toLowerCase(), words[at + 1] ?? ""] as const] : [];
  });
  await parts.shared.configure(settings);
  reply.ok();
}

async function scan(
  parts: RoutingContext,
  args: readonly Buffer[],
  reply: ReplyWriter,
): Promise<void> {
  const {
    coordinator,
    client: { session },
    shared,
  } = parts;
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
  const error = firstError(replies);
  if (error !== undefined) throw errorOfReply(error);
}
