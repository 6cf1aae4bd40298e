/**
 * Implements NAMESPACE, which manages the namespace tree and selects the connection's namespace.
 * Changes take effect immediately, and are not part of an open transaction.
 */
import { must } from "../../../base/assert.ts";
import { permittedNamespaces } from "../../../engine/auth/namespace-access.ts";
import { andThen } from "../../../engine/documents/maybe-promise.ts";
import { connectionClosedError } from "../../../engine/sessions/call-context.ts";
import { readInSlices } from "../../../engine/sessions/sliced-read.ts";
import {
  listNamespaces,
  namespaceExistsInView,
  listNamespacesInSteps,
} from "../../../models/namespaces/namespaces.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import type { Session } from "../../../engine/sessions/session.ts";
import { namespaceTreeGuard } from "../access.ts";
import { waitUntilWritesAllowed } from "../command-writes.ts";
import type { RespClient } from "../command.ts";
import { ReplyError } from "../reply-error.ts";
import type { ReplyWriter } from "../reply-writer.ts";
import { valueReply, writeReply } from "../sliced-commands.ts";
import { defineSubcommands } from "../subcommands.ts";
import type { SubcommandDefinitions } from "../subcommands.ts";
import { defineCommands } from "./arguments.ts";

/** The flags of the read-only subcommands. */
const readOnlyFlags = ["readonly"] as const;

const subcommands: SubcommandDefinitions = {
  create: {
    arity: 3,
    summary: "Creates a namespace and its missing parents",
    run: ({ session }, [path], reply) => {
      session.writeApart((tx) => session.namespaces.create(tx, String(path)));
      reply.ok();
    },
  },
  use: {
    route: "here",
    arity: 3,
    flags: readOnlyFlags,
    summary: "Selects the namespace of this connection",
    run: ({ session }, [path], reply) => {
      session.useNamespace(String(path));
      reply.ok();
    },
  },
  current: {
    route: "here",
    arity: 2,
    flags: readOnlyFlags,
    summary: "Returns the namespace of this connection",
    run: ({ session }, _args, reply) => reply.text(session.namespaceName),
  },
  exists: {
    arity: 3,
    flags: readOnlyFlags,
    summary: "Returns whether a namespace exists",
    run: ({ session }, [path], reply) => {
      const exists = session.readApart((view) => namespaceExistsInView(view, String(path)));
      reply.integer(exists ? 1 : 0);
    },
  },
  list: {
    arity: -2,
    flags: readOnlyFlags,
    summary: "Lists the child namespaces of one, or of the top, that the user may use",
    run: list,
  },
  move: {
    arity: 4,
    summary: "Moves a namespace, with its data and children, to another path",
    run: (client, args, reply) => changeTree(client, [Buffer.from("move"), ...args], reply),
  },
  remove: {
    arity: 3,
    summary: "Removes a namespace and its children; NAMESPACE PURGE deletes the data",
    run: (client, args, reply) => changeTree(client, [Buffer.from("remove"), ...args], reply),
  },
  purge: {
    arity: 3,
    summary: "Deletes the data of a removed namespace and of its children",
    run: purge,
  },
};

export const namespaceCommands = defineCommands(
  { group: "namespace" },
  {
    NAMESPACE: {
      flags: ["write", "denyoom"],
      since: "0.2.0",
      summary: "Creates, selects, lists, moves and removes namespaces",
      ...defineSubcommands("NAMESPACE", subcommands),
    },
  },
);

function list(client: RespClient, args: readonly Buffer[], reply: ReplyWriter) {
  if (args.length > 1) {
    throw new ReplyError("ERR wrong number of arguments for 'NAMESPACE|list' command");
  }
  const { session, account } = client;
  const path = args[0] === undefined ? undefined : String(args[0]);
  const answer = andThen(childrenOf(session, path), (all) =>
    valueReply(permittedNamespaces(all, path, account.access)),
  );
  return writeReply(session, reply, answer);
}

function childrenOf(
  session: Session,
  path: string | undefined,
): readonly string[] | Promise<readonly string[]> {
  const { context, namespaces, sliceClock } = session;
  if (context.isAutocommit)
    return readInSlices(context, sliceClock, (view) => listNamespacesInSteps(view, path));
  // An open transaction has a snapshot of its own, whereas NAMESPACE uses the newest state.
  if (!context.isAtomic) return namespaces.listApart(path, context.transaction);
  return session.readApart((view) => listNamespaces(view, path));
}

/** Runs MOVE or REMOVE. `args` begins with the subcommand. */
function changeTree(client: RespClient, args: readonly Buffer[], reply: ReplyWriter) {
  const { context, namespaces } = client.session;
  const [, from = "", to] = args.map(String);
  const apply = (operation: (tx: Transaction) => void): void => {
    context.writeApart(operation);
    reply.ok();
  };
  const guard = guardOf(client, args);
  const { isAtomic, transaction } = context;
  const prepared = namespaces.prepareChange({ from, to, guard, mayPause: !isAtomic, transaction });
  if (typeof prepared === "function") return apply(prepared);
  return prepared.then(async (operation) => {
    await waitUntilWritesAllowed(client);
    if (context.isAbandoned) throw connectionClosedError();
    apply(operation);
  });
}

/** A purge runs in many steps, so it cannot be part of a transaction. See in-transaction.ts. */
function purge(client: RespClient, args: readonly Buffer[], reply: ReplyWriter): Promise<void> {
  const guard = guardOf(client, [Buffer.from("purge"), ...args]);
  return client.session.namespaces.purge(String(args[0]), guard).then(() => reply.ok());
}

function guardOf(client: RespClient, args: readonly Buffer[]) {
  return namespaceTreeGuard(client, must(namespaceCommands[0]), args);
}
