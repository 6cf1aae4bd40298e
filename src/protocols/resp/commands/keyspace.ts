/** Implements DBSIZE, FLUSHDB and FLUSHALL, which work on whole keyspaces. */
import { removeKeysInNamespace, removeKeysInAllNamespaces } from "../../../models/keys/generic.ts";
import { countKeys } from "../../../models/keys/keys.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import type { RespClient } from "../command.ts";
import { syntaxError } from "../reply-error.ts";
import type { ReplyWriter } from "../reply-writer.ts";
import { defineCommands, isKeyword, fastReadFlags, slowRemoveFlags } from "./arguments.ts";

export const keyspaceCommands = defineCommands(
  { group: "server", since: "1.0.0" },
  {
    dbsize: {
      route: "keyspace",
      arity: 1,
      flags: fastReadFlags,
      summary: "Counts the keys of the namespace",
      run: ({ session }, _args, reply) => {
        reply.integer(countKeys(session.view(), session.keys().space));
      },
    },
    flushdb: {
      route: "keyspace",
      arity: -1,
      flags: slowRemoveFlags,
      summary: "Removes all keys of the namespace",
      run: (client, args, reply) => {
        const { space } = client.session.keys();
        flush(client, args, { reply, remove: (tx) => removeKeysInNamespace(tx, space) });
      },
    },
    flushall: {
      route: "keyspace",
      arity: -1,
      flags: slowRemoveFlags,
      summary: "Removes all keys of all namespaces",
      run: (client, args, reply) =>
        flush(client, args, { reply, remove: removeKeysInAllNamespaces }),
    },
  },
);

function flush(
  { session, server }: RespClient,
  args: readonly Buffer[],
  how: { readonly reply: ReplyWriter; readonly remove: (tx: Transaction) => void },
): void {
  const [mode] = args;
  const isMode = mode === undefined || isKeyword(mode, "ASYNC") || isKeyword(mode, "SYNC");
  if (args.length > 1 || !isMode) throw syntaxError();
  const { tracking } = server.engine.keyspaceEvents;
  session.write((tx) => {
    how.remove(tx);
    tx.onDurable(() => tracking.allChanged());
  });
  how.reply.ok();
}
