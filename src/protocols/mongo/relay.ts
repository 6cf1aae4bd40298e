/**
 * Routes commands between processes when all of them serve the MongoDB port. A driver may use a
 * cursor or a transaction on any of its connections, so a command runs in the process that holds
 * its state:
 *
 *   handshakes, logins, reads and writes of existing collections   this process
 *   many updates or deletes in an undivided collection             the process of its shard
 *   getMore, killCursors, killOp                                   the process encoded in the id
 *   transactions                                                   the process of the first collection
 *   a change stream of one database or collection                  the process of its home
 *   schema changes, all others                                     the meta shard's process
 */
import { must } from "../../base/assert.ts";
import { getOrCreate } from "../../base/maps.ts";
import { readDocument } from "../../bson/read.ts";
import { isDocument } from "../../bson/types.ts";
import type { BsonDocument } from "../../bson/types.ts";
import { encodeDocument } from "../../bson/write.ts";
import { createPerShardArray } from "../../cluster/shard-link-manager.ts";
import { META_SHARD } from "../../cluster/slot-map.ts";
import type { MaybePromise } from "../../engine/documents/documents-api.ts";
import { andThen } from "../../engine/documents/maybe-promise.ts";
import { connectionClosedError } from "../../engine/sessions/call-context.ts";
import { mqlError } from "../../mql/mql-error.ts";
import type { Route } from "../../sharding/placement-map.ts";
import { rowOfCommand } from "./access.ts";
import { isExemptFromLimits } from "./enforce-command-limits.ts";
import { MongoClient } from "./client.ts";
import type { CommandCall, MongoCommand } from "./command.ts";
import { listLocalCurrentOperations } from "./commands/operations.ts";
import { ConnectionMover } from "./connection-mover.ts";
import type { MongoServer } from "./mongo-server.ts";
import type { RelayedCommand, CommandRelayChannel } from "./command-relay-channel.ts";
import type { CommandArguments } from "./request/arguments.ts";
import { targetCollectionName } from "./request/arguments.ts";
import { readTransactionNumber, sessionIdOf } from "./sessions/session-id.ts";
import { TransactionLocator } from "./sessions/transaction-locator.ts";
import type { RequestMessage } from "./wire/message.ts";
import { changeStreamScope } from "../../engine/operations/pipeline-resources.ts";

const onlyReads: ReadonlySet<string> = new Set(["find", "count", "distinct", "getMore"]);
const inEveryReply: ReadonlySet<string> = new Set(["ok", "$clusterTime", "operationTime"]);
const BULK_MIN = 20;
const serverStage = /^\$(?:changeStream|\w+Stats|currentOp|list\w+)$/;

type Dispatch = (client: MongoClient, message: RequestMessage) => Promise<Buffer>;
type ClientCommand = Pick<CommandCall, "client" | "args">;

const relays = new WeakMap<MongoServer, MongoCommandRelay>();

/** Returns the server's relay, or undefined if no other process serves the port. */
export function commandRelayOfServer(server: MongoServer): MongoCommandRelay | undefined {
  return server.relayLink && relays.get(server);
}

export class MongoCommandRelay {
  readonly #link: CommandRelayChannel;
  /** The clients of other processes, by process and id. */
  readonly #proxiedClients = createPerShardArray(() => new Map<number, MongoClient>());
  readonly #transactions: TransactionLocator;
  readonly #mover: ConnectionMover;

  constructor(server: MongoServer, link: CommandRelayChannel, dispatch: Dispatch) {
    this.#link = link;
    this.#transactions = new TransactionLocator(server, link);
    this.#mover = new ConnectionMover(link);
    relays.set(server, this);
    link.serve({
      run: (from, command) =>
        dispatch(this.#proxiedClientFor(server, from, command), command.message),
      cancel: (from, client) => this.#proxiedClients[from]?.get(client)?.cancelWait?.("timeout"),
      interrupt: (from, client) => this.#proxiedClients[from]?.get(client)?.interrupt?.(),
      operations: (_from, withIdle, user) => {
        return listLocalCurrentOperations(server, { withIdle, user }).map((each) =>
          encodeDocument(each),
        );
      },
      hasTransaction: (_from, transaction) => this.#transactions.isLocal(transaction),
      endSessions: (_from, selection) => server.endSessions(selection),
      status: () => server.status,
      close: (from, client) => this.#forget(from, client),
    });
    link.links.onDown((other) => {
      for (const client of this.#proxiedClients[other]?.keys() ?? []) this.#forget(other, client);
      // At shutdown, call server.close() a second time: relayed commands may have opened cursors or
      // transactions since the listener closed.
      if (link.links.isClosed) server.close();
    });
  }

  forwardIfRemote(
    clientCommand: ClientCommand,
    command: MongoCommand,
    message: RequestMessage,
  ): Promise<Buffer> | undefined {
    if (clientCommand.client.isProxied || command.operations === "login") return undefined;
    const isInTransaction = clientCommand.args.has("autocommit");
    const found = isInTransaction
      ? this.#processOfTransaction(clientCommand, command)
      : this.#processOf(clientCommand, command);
    if (isInTransaction && typeof found === "number")
      this.#mover.count(clientCommand.client, found);
    if (found === this.#link.links.own) return undefined;
    if (!isExemptFromLimits(command) && command.name !== "getMore") admitConnection(clientCommand);
    return Promise.resolve(
      andThen(found, (process) => this.#send(process, clientCommand, { message })),
    );
  }

  /** Adapts a command that runs here, but needs the meta shard's part of its transaction. */
  withRemoteDefinitions(command: MongoCommand, message: RequestMessage): MongoCommand {
    const { links, service } = this.#link;
    if (links.own === META_SHARD || command.changesCatalog !== true) return command;
    const run = async (call: CommandCall): Promise<BsonDocument> => {
      const transaction = must(await call.transaction?.control?.joinMetaShard?.());
      const reply = readDocument(await this.#send(META_SHARD, call, { message, transaction }));
      if (call.client.isProxied) service.notify(META_SHARD, "close", call.client.id);
      if (reply.has("code")) throw mqlError(Number(reply.get("code")), String(reply.get("errmsg")));
      return new Map([...reply].filter(([name]) => !inEveryReply.has(name)));
    };
    return { ...command, run };
  }

  #processOfTransaction(clientCommand: ClientCommand, command: MongoCommand): MaybePromise<number> {
    const { client, args } = clientCommand;
    const { links } = this.#link;
    const session = sessionIdOf(client, args);
    const isValid = args.value("autocommit") === false && args.has("txnNumber");
    if (session === undefined || !isValid) return META_SHARD;
    const transaction = { session, number: readTransactionNumber(args) };
    const known = this.#transactions.known(transaction);
    if (known !== undefined || !links.supports("lazyTransactions")) return known ?? META_SHARD;
    const home = command.endsTransaction ? links.own : this.#route(args, command).shard;
    if (args.flag("startTransaction") !== true)
      return this.#transactions.search(transaction, home).then((found) => found ?? home);
    this.#transactions.remember(transaction, home);
    return home;
  }

  #route(args: CommandArguments, command: MongoCommand): Route {
    const bucket = args.value(args.name);
    const row = typeof bucket === "string" ? rowOfCommand(command) : undefined;
    return this.#link.map.route(row, args.database, String(bucket));
  }

  #processOf({ args }: ClientCommand, command: MongoCommand): number {
    const { name, statements } = command;
    const { links } = this.#link;
    const named = command.processOf?.(args);
    // If the cursor's process has exited, run the command locally, which reports that the cursor
    // was not found.
    if (named !== undefined) return links.linkToken(named) === undefined ? links.own : named;
    if (name === "aggregate" && changeStreamScope(args.value("pipeline") ?? null) === "here")
      return this.#processOfStream(args);
    const { shard, layout } = this.#route(args, command);
    if (layout === undefined || needsMeta(args)) return META_SHARD;
    // Relay a large batch to its shard, because running it here would cost a round trip per
    // statement.
    const count = statements === undefined ? 1 : args.documents(statements).length;
    return count >= BULK_MIN && layout.shards.length === 1 ? shard : links.own;
  }

  /** Any process can read a history, but only the meta shard knows the options of all collections. */
  #processOfStream(args: CommandArguments): number {
    const { links, map } = this.#link;
    const bucket = args.value(args.name);
    const mayLeave =
      typeof bucket === "string"
        ? map
            .route({ owner: "bucket" }, args.database, bucket)
            .layout?.shards.some((shard) => shard !== META_SHARD)
        : !asksForImages(args);
    if (mayLeave !== true || !links.supports("homeHistories")) return META_SHARD;
    return map.route({ owner: "namespace" }, args.database, "").shard;
  }

  async #send(
    process: number,
    { client, args }: ClientCommand,
    request: Pick<RelayedCommand, "message" | "transaction">,
  ): Promise<Buffer> {
    const { links, service } = this.#link;
    const { id, account, server } = client;
    const { remoteAddress, localAddress, reachedAt } = client.connection;
    const { context } = client.session;
    await context.settled();
    await links.whenUp(process);
    if (context.isAbandoned) throw connectionClosedError();
    const ends = { remoteAddress, localAddress, reachedAt };
    client.hasWaited = args.name === "getMore";
    if (client.hasWaited) client.cancelWait = () => service.notify(process, "cancel", id);
    const answer = this.#link.run(process, { client: id, user: account.name, ends, ...request });
    const { name, database } = args;
    const collection = targetCollectionName(args);
    const since = server.clock.monotonic();
    client.running = { name, database, collection, since, writes: !onlyReads.has(name) };
    client.callContext = context;
    return context.interruptions
      .trackRemote(answer, () => service.notify(process, "interrupt", id))
      .finally(() => (client.cancelWait = undefined));
  }

  #proxiedClientFor(server: MongoServer, from: number, command: RelayedCommand): MongoClient {
    const proxiedClient = getOrCreate(must(this.#proxiedClients[from]), command.client, () => {
      const unused = { isWaiting: true, destroy: () => {}, closeSoon: () => {} };
      return new MongoClient(server, { ...command.ends, ...unused });
    });
    const account = server.engine.users.find(command.user);
    proxiedClient.isProxied = true;
    proxiedClient.remoteTransaction = command.transaction;
    proxiedClient.isLoggedIn = account !== undefined;
    if (account !== undefined) proxiedClient.account = account;
    return proxiedClient;
  }

  #forget(from: number, client: number): void {
    this.#proxiedClients[from]?.get(client)?.reset();
    this.#proxiedClients[from]?.delete(client);
  }
}

/**
 * Counts the connection against the limits. The process that runs the command counts the request.
 */
function admitConnection({ client: { account, slot, server }, args }: ClientCommand): void {
  const { limits } = server.engine;
  if (limits?.isOn) limits.admit({ account, namespaces: [args.database], amounts: {}, slot });
}

function asksForImages(args: CommandArguments): boolean {
  const [first] = args.array("pipeline") ?? [];
  const options = isDocument(first) ? first.get("$changeStream") : undefined;
  const values = isDocument(options) ? [...options.values()] : [];
  return values.includes("whenAvailable") || values.includes("required");
}

function needsMeta(args: CommandArguments): boolean {
  if (args.document("readConcern")?.get("level") === "snapshot") return true;
  const [first] = args.name === "aggregate" ? (args.array("pipeline") ?? []) : [];
  return isDocument(first) && [...first.keys()].some((stage) => serverStage.test(stage));
}
