/**
 * Implements CLIENT TRACKING, which notifies a client of the keys to drop from its cache.
 * Invalidations go to the client itself in RESP3, or to the connection that it redirects to:
 *
 *   >2 invalidate [key …]                          RESP3; null instead of the keys means all keys
 *   *3 message __redis__:invalidate [key …]        a RESP2 client with subscriptions
 */
import { keyFromBytes } from "../../base/key.ts";
import type { Key } from "../../base/key.ts";
import type { UserPermissions } from "../../engine/auth/access.ts";
import type { CachingClient, ClientCacheTracker } from "../../engine/keys/key-tracking.ts";
import type { KeyspaceNotificationKey } from "../../engine/keys/pubsub.ts";
import { runInSlices } from "../../ports/run-slice.ts";
import type { Client } from "../clients.ts";
import { commandKeys } from "./command-keys.ts";
import { isKeyCommandGroup } from "./key-command-groups.ts";
import type {
  CommandSpec,
  RespClient,
  ParsedCommand,
  ClientTrackingState,
  ClientTrackingOptions,
  InvalidationSender,
} from "./command.ts";
import { ReplyWriter } from "./reply-writer.ts";
import type { RespVersion } from "./reply-writer.ts";
import { resolveSubcommand } from "./subcommands.ts";

const channel = "__redis__:invalidate";
/** After more invalidations during a paused read, all keys of that read are invalidated again. */
const EARLY_KEYS_MAX = 10_000;
/** The keys of a larger read are recorded in time slices. */
const RECORDED_AT_ONCE_MAX = 20_000;

export class ClientTracking implements CachingClient, ClientTrackingState {
  readonly id: number;
  isChosen = false;
  isBroken = false;
  readonly #client: RespClient;
  readonly #keys: ClientCacheTracker;
  #options: ClientTrackingOptions;
  /** Set if the client redirects to a connection of another process. */
  #sendRemotely: InvalidationSender | undefined;
  #aheadCount = 0;
  #running: ParsedCommand | undefined;
  /** The keys that were invalidated since the running command's read has paused. */
  #early: Set<Key> | "all" | undefined;

  /** Starts tracking. */
  constructor(client: RespClient, options: ClientTrackingOptions) {
    this.#client = client;
    this.#keys = client.server.engine.keyspaceEvents.tracking;
    this.id = this.#keys.newId();
    this.#options = options;
    this.options = options;
    // Make in-flight writes visible to the client. They cause no invalidation, so it must not cache
    // the values from before them.
    client.session.seeNewest();
  }

  get options(): ClientTrackingOptions {
    return this.#options;
  }

  /** Replaces the options, except that new prefixes are added to the existing prefixes. */
  set options(options: ClientTrackingOptions) {
    const { prefixes, redirect } = options;
    const before = this.#options === options ? [] : (this.#options.prefixes ?? []);
    const all = prefixes && [...new Set([...before, ...prefixes])];
    this.#options = { ...options, prefixes: all };
    const { routing } = this.#client.server;
    const isRemote = redirect !== 0 && routing?.isRemoteClient(redirect) === true;
    this.#sendRemotely = isRemote ? routing.invalidationSenderFor(redirect) : undefined;
    this.isBroken = false;
    this.#keys.add(this, prefixes ?? []);
  }

  get ignored(): object | undefined {
    return this.#options.skipsOwn ? this.#client.session.keysContext : undefined;
  }

  end(): void {
    this.#keys.remove(this);
  }

  beforeCommand(command: ParsedCommand): void {
    this.#running = command;
  }

  /**
   * An invalidation that arrives before the reply would let the client cache the outdated reply. A
   * connection delays its own pushes, except during a blocking command. Any others are sent again.
   */
  readPaused(): void {
    if (this.#running === undefined) return;
    const { args } = this.#running;
    const spec = resolveSubcommand(this.#running.spec, args);
    const isBlocking = spec.flags.includes("blocking");
    if (!isBlocking && this.#options.redirect === 0) return;
    this.#early ??= new Set();
    // The keys of other reads are recorded by willRun().
    if (isBlocking && this.#countsReads) this.#remember(spec, args);
  }

  #noteEarly(early: Set<Key>, keys: readonly Key[] | undefined): void {
    if (keys === undefined || early.size + keys.length > EARLY_KEYS_MAX) this.#early = "all";
    else for (const key of keys) early.add(key);
  }

  #repeatAfterReply(spec: CommandSpec, args: readonly Buffer[]): void {
    const early = this.#early;
    this.#running = this.#early = undefined;
    if (early === undefined || (early !== "all" && early.size === 0)) return;
    const read = commandKeys(resolveSubcommand(spec, args), args).map(keyFromBytes);
    const outdated = early === "all" ? read : read.filter((key) => early.has(key));
    if (outdated.length > 0)
      this.#client.connection.whenSent((isSent) => isSent && this.forget(outdated));
  }

  /** Records the keys that a completed command has read. */
  afterCommand(spec: CommandSpec, args: readonly Buffer[]): void {
    const { session, queue } = this.#client;
    this.#repeatAfterReply(spec, args);
    if (this.#aheadCount > 0) return;
    if (this.#countsReads) this.#remember(resolveSubcommand(spec, args), args);
    // CLIENT CACHING applies only to the next command or transaction.
    const isOver = queue === undefined && !session.isAtomic && spec.name !== "client";
    if (isOver) this.isChosen = false;
  }

  willRun(commands: readonly ParsedCommand[], namespaceIds?: readonly number[]): () => void {
    const isNew = this.#aheadCount === 0 || namespaceIds !== undefined;
    for (const [at, { spec, args }] of isNew && this.#countsReads ? commands.entries() : []) {
      this.#remember(resolveSubcommand(spec, args), args, namespaceIds?.[at]);
    }
    this.#aheadCount++;
    return () => {
      if (--this.#aheadCount === 0 && commands[0]?.spec.name !== "client") this.isChosen = false;
    };
  }

  invalidateOwn(namespaceId: number, keys: readonly Key[]): void {
    const { prefixes, skipsOwn } = this.#options;
    const cached = keys.filter((key) => {
      if (prefixes === undefined) return this.#keys.isReadBy(this, namespaceId, key);
      return prefixes.some((prefix) => key.startsWith(prefix));
    });
    if (cached.length > 0 && !skipsOwn) this.forget(cached);
  }

  mayKnow(about: KeyspaceNotificationKey): boolean {
    return mayReceiveKeyNotification(this.#client.account.access, about);
  }

  forget(keys: readonly Key[] | undefined): void {
    const { redirect } = this.#options;
    const client = this.#client;
    if (typeof this.#early === "object") this.#noteEarly(this.#early, keys);
    if (this.#sendRemotely !== undefined) {
      void this.#sendRemotely(keys).then((isSent) => {
        if (!isSent && client.tracking === this) this.#reportBroken(redirect);
      });
      return;
    }
    const target = redirect === 0 ? client : client.server.clients.get(redirect);
    if (!sendCacheInvalidation(target, keys, redirect !== 0)) this.#reportBroken(redirect);
  }

  #reportBroken(redirect: number): void {
    const client = this.#client;
    // The client may have chosen another target meanwhile, but has still missed an invalidation.
    if (redirect === this.#options.redirect) this.isBroken = true;
    if (client.version === 3) client.connection.push(brokenPush(redirect));
  }

  get #countsReads(): boolean {
    const { prefixes, choice } = this.#options;
    return prefixes === undefined && this.isChosen === (choice === "optin");
  }

  #remember(command: CommandSpec, args: readonly Buffer[], namespaceId?: number): void {
    const isRead = isKeyCommandGroup(command.group) && command.flags.includes("readonly");
    // With several shards, also track a script's declared keys, because its commands may run in
    // another process.
    if (!isRead && (command.group !== "scripting" || this.#client.router === undefined)) return;
    const keys = commandKeys(command, args);
    if (keys.length === 0) return;
    const { session, server } = this.#client;
    const isLarge = keys.length > RECORDED_AT_ONCE_MAX;
    // In an interactive transaction, invalidate the keys immediately: it reads a snapshot, so the
    // values may already be stale.
    if (session.transaction !== undefined)
      return this.forget(isLarge ? undefined : keys.map(keyFromBytes));
    const namespace = namespaceId ?? session.namespace.id;
    if (isLarge) void runInSlices(this.#keys.rememberInSteps(this, namespace, keys), server.clock);
    else this.#keys.remember(this, namespace, keys.map(keyFromBytes));
  }
}

/** Sends an invalidation to `target`. Returns false if it is not a connected RESP client. */
export function sendCacheInvalidation(
  target: Client | undefined,
  keys: readonly Key[] | undefined,
  isRedirected: boolean,
): boolean {
  if (target === undefined || !isRespClient(target)) return false;
  if (target.version === 3 || (isRedirected && target.isSubscribed)) {
    target.connection.push(invalidation(target.version, keys));
  }
  return true;
}

/** Whether a user may receive notifications about a key. */
export function mayReceiveKeyNotification(
  access: UserPermissions,
  { key, namespace }: KeyspaceNotificationKey,
): boolean {
  if (access.isUnrestricted) return true;
  return access.mayUseNamespace(namespace) && access.mayUse({ key, reads: true, writes: false });
}

function isRespClient(client: Client): client is RespClient {
  return client.protocol === "resp";
}

/** The last encoded invalidation, cached because many clients may receive the same message. */
let newest: { keys: readonly Key[] | undefined; version: RespVersion; bytes: Buffer } | undefined;

function invalidation(version: RespVersion, keys: readonly Key[] | undefined): Buffer {
  if (newest?.keys === keys && newest?.version === version) return newest.bytes;
  const reply = new ReplyWriter();
  reply.version = version;
  if (version === 3) {
    reply.push(2);
    reply.text("invalidate");
  } else {
    reply.push(3);
    reply.text("message");
    reply.text(channel);
  }
  if (keys === undefined) reply.null();
  else {
    reply.binaries(keys);
  }
  const bytes = Buffer.from(reply.take() ?? "");
  newest = { keys, version, bytes };
  return bytes;
}

function brokenPush(redirect: number): Buffer {
  return Buffer.from(`>2\r\n$21\r\ntracking-redir-broken\r\n:${redirect}\r\n`);
}
