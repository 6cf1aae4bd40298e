/**
 * Implements NAMESPACE, which manages the namespace tree and selects the connection's namespace.
 * Changes take effect immediately, and are not part of an open transaction.
 */
import { permittedNamespaces } from "../../../engine/auth/namespace-access.ts";
import { listNamespaces, namespaceExistsInView } from "../../../models/namespaces/namespaces.ts";
import type { RespClient } from "../command.ts";
import { ReplyError } from "../reply-error.ts";
import type { ReplyWriter } from "../reply-writer.ts";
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
    arity: 3,
    flags: readOnlyFlags,
    summary: "Selects the namespace of this connection",
    run: ({ session }, [path], reply) => {
      session.useNamespace(String(path));
      reply.ok();
    },
  },
  current: {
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
    run: ({ session }, [from, to], reply) => {
      session.writeApart((tx) => session.namespaces.move(tx, String(from), String(to)));
      reply.ok();
    },
  },
  remove: {
    arity: 3,
    summary: "Removes a namespace and its children; NAMESPACE PURGE deletes the data",
    run: ({ session }, [path], reply) => {
      session.writeApart((tx) => session.namespaces.remove(tx, String(path)));
      reply.ok();
    },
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

function list({ session, account }: RespClient, args: readonly Buffer[], reply: ReplyWriter): void {
  if (args.length > 1) {
    throw new ReplyError("ERR wrong number of arguments for 'NAMESPACE|list' command");
  }
  const path = args[0] === undefined ? undefined : String(args[0]);
  const names = session.readApart((view) => listNamespaces(view, path));
  reply.value(permittedNamespaces(names, path, account.access));
}

/** A purge runs in many steps, so it cannot be part of a transaction. See in-transaction.ts. */
function purge(
  { session }: RespClient,
  [path]: readonly Buffer[],
  reply: ReplyWriter,
): Promise<void> {
  return session.namespaces.purge(String(path)).then(() => reply.ok());
}
